export const SLOW_GENERATOR = '/run/systemd/system-generators/slow';

/** The shell command that installs a generator for which systemd waits at every daemon-reload, answering no call meanwhile. */
export const slowGeneratorCommand = (seconds: number) =>
  `mkdir -p $(dirname ${SLOW_GENERATOR}) && printf '#!/bin/sh\\nexec sleep ${seconds}\\n' > ${SLOW_GENERATOR} && chmod +x ${SLOW_GENERATOR}`;
