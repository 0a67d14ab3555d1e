// Prints the path of the package's program, for bin/trilha.
import { prebuilt } from './platform.js';

try {
  console.log(prebuilt('trilha'));
} catch (error) {
  console.error(`trilha: ${(error as Error).message}`);
  process.exitCode = 1;
}
