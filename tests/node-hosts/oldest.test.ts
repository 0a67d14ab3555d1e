// One process, because the imports are slow. The ambient libraries come last, since one patches TypeORM.
import './clients.test.ts';
import './effects.test.ts';
import './joining.test.ts';
import './results.test.ts';
import './application.test.ts';
import './monitoring.test.ts';
import './ambient.test.ts';
