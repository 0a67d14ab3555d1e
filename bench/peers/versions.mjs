// Prints the line from which bench/record takes the versions: node versions.mjs PACKAGE...
import { readFileSync } from 'node:fs';

const versionOf = (/** @type {string} */ name) => JSON.parse(readFileSync(new URL(`node_modules/${name}/package.json`, import.meta.url), 'utf8')).version;
console.log(`versions: ${[`Node ${process.versions.node}`, ...process.argv.slice(2).map((name) => `${name} ${versionOf(name)}`)].join(', ')}`);
