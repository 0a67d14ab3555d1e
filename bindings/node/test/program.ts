// The program of the build under test.
import { join } from 'node:path';
import { prebuilt } from '../src/session/platform.js';

const addon = process.env.TRILHA_NODE_ADDON; // unset where a packed build is tested
const name = process.platform === 'win32' ? 'trilha.exe' : 'trilha';
export const PROGRAM = addon === undefined ? prebuilt(name) : join(addon, '../../..', name);
