/**
 * `npm run test:vm`: builds, packages, then plays every scenario on virtual machines. Files given as arguments run alone:
 * `npm run test:vm -- test/vm/power.vm.ts`. With HOLDFAST_VM_DIST the packages are taken from there, and nothing is built.
 */
import { command, concluded, runFiles } from '../runner.ts';
import { filesNamed, filesOf, VM } from '../tiers.ts';
import { packagesBuilt } from './machines/packages.ts';

const USAGE = `npm run test:vm [-- FILE…]
  FILE…  only these files; default: every test/vm/*.vm.ts, 20 to 165 minutes on two idle cores`;

await command(USAGE, [], async (words) => {
  const files = words.length > 0 ? filesNamed(words) : filesOf(VM);
  const failed = await packagesBuilt();
  if (failed !== undefined) {
    process.stdout.write(`${failed} failed\n0 passed, 1 failed\n`);
    return 1;
  }
  // so that all files have one cluster: its set-up takes two minutes
  return concluded([await runFiles(files, { inOneProcess: true })]);
});
