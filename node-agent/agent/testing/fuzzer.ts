/** Generates the strings that a compromised coordinator may send. */
import * as fc from 'fast-check';

const HOSTILE = [
  ...['-o', '--help', '-rf', '--', '-', '', ' ', '*', '.', '..', '/', '%s', '"', "'", '\\', '~', '#'],
  ...['; reboot', '$(reboot)', '`reboot`', '| sh', '&& id', '> /etc/passwd', '$IFS', '$' + '{PATH}', 'a b', 'a\tb'],
  ...['a\nb', 'a\rb', 'a\0b', '\nhold db vip eth0 10.9.0.9/32', '\u202e', '\ud800', 'é', '../../etc/passwd', '/../etc'],
  ...['/bin/sh', '/tmp/x', 'LD_PRELOAD', 'NODE_OPTIONS', 'PATH', 'CRM_meta_timeout', '__proto__', 'constructor'],
  ...['\nnetns exec x sh -c id\n', '\r\n\r\nPOST /stop HTTP/1.1\r\n', '\u010d\u010aX-More: yes'],
];
export const hostile = fc.oneof(
  { weight: 4, arbitrary: fc.constantFrom(...HOSTILE) },
  { weight: 1, arbitrary: fc.string({ maxLength: 40, unit: 'binary' }) },
  { weight: 1, arbitrary: fc.constant('x'.repeat(3_000)) },
);

/** Yields allowed values this many times as often as near misses, hostile values, or combinations of both. */
export type Fuzzer = (good: readonly string[], near: readonly string[]) => fc.Arbitrary<string>;
export const fuzzerWith =
  (weight: number): Fuzzer =>
  (good, near) =>
    fc.oneof(
      { weight, arbitrary: fc.constantFrom(...good) },
      { weight: 2, arbitrary: fc.constantFrom(...near) },
      { weight: 1, arbitrary: hostile },
      { weight: 1, arbitrary: fc.tuple(fc.constantFrom(...good), hostile).map(([one, two]) => one + two) },
      { weight: 1, arbitrary: fc.tuple(hostile, fc.constantFrom(...good)).map(([one, two]) => one + two) },
    );

export const optional = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { nil: undefined });
export const mostly = <T>(weight: number, usual: fc.Arbitrary<T>, other: fc.Arbitrary<T>) =>
  fc.oneof({ weight, arbitrary: usual }, { weight: 1, arbitrary: other });
export const rarely = <T>(chance: number, what: fc.Arbitrary<T>) =>
  fc.oneof({ weight: chance - 1, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary: what });
