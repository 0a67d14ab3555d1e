// The rules that tools/lint applies to TypeScript.
import js from '@eslint/js';
import globals from 'globals';
import typescript from 'typescript-eslint';

export default [js.configs.recommended, ...typescript.configs.recommended,
  { files: ['console/src/**/*.js'], languageOptions: { globals: globals.browser } }];
