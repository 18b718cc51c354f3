/** systemd ignores a directive that it does not know, so the units must be safe on the oldest supported one, 239. */
import { deepEqual, match } from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { RESTART_SEC_MS } from '../../schemas/lease-timing.ts';

const IN_239 = `After Before CapabilityBoundingSet ConditionPathExists Delegate Description Documentation Environment
  EnvironmentFile ExecReload ExecStart ExecStartPost ExecStop Group IPAddressDeny KillMode LimitMEMLOCK LimitRTPRIO
  LockPersonality MemoryDenyWriteExecute MemorySwapMax NoNewPrivileges NotifyAccess OOMScoreAdjust PrivateDevices
  PrivateMounts PrivateTmp PrivateUsers ProtectControlGroups ProtectHome ProtectKernelModules ProtectKernelTunables
  ProtectSystem ReadWritePaths RemoveIPC RequiresMountsFor Restart RestartPreventExitStatus RestartSec
  RestrictAddressFamilies RestrictNamespaces RestrictRealtime RuntimeDirectory RuntimeDirectoryPreserve SendSIGKILL
  StartLimitIntervalSec StateDirectory StateDirectoryMode SyslogIdentifier SyslogLevel SystemCallArchitectures
  SystemCallErrorNumber SystemCallFilter TasksMax TimeoutStopSec Type UMask User WantedBy Wants`.split(/\s+/);

/** Hardening, and the OOM policy that 239 has anyway. docs/distributions.md lists them. */
const DISPENSABLE = /^(?:Protect(?:Clock|Hostname|KernelLogs|Proc)=|RestrictSUIDSGID=|OOMPolicy=continue$)/;

test('the units depend on no directive that systemd 239 lacks', () => {
  const files = globSync(join(import.meta.dirname, '../../packaging/*/{*.service,strict.conf}'));
  const settings = files.flatMap((file) => readFileSync(file, 'utf8').match(/^\w+=.*/gm) ?? []);
  const newer = settings.filter((line) => !IN_239.includes(line.split('=')[0] ?? '') && !DISPENSABLE.test(line));
  deepEqual({ files: files.length, newer }, { files: 4, newer: [] });
});

test('the agent’s unit restarts as soon as `lease: auto` assumes', () => {
  const unit = readFileSync(join(import.meta.dirname, '../../packaging/holdfast/holdfast.service'), 'utf8');
  match(unit, new RegExp(`^RestartSec=${RESTART_SEC_MS}ms$`, 'm'));
});
