/** A BMC for fence_ipmilan: OpenIPMI's ipmi_sim. Its files are described in ipmi_lan(5) and ipmi_sim_cmd(5). */
import type { Host } from '../hosts/host.ts';
import { type Endpoint, PASSWORD, type Protocol, USERNAME } from './device.ts';
import { systemUuid } from './hardware.ts';

const lanConfiguration = ({ address, port, dir }: Endpoint, guid: string) => `name "bmc"
set_working_mc 0x20
startlan 1
  addr ${address} ${port}
  priv_limit admin
  allowed_auths_admin md5
  guid ${guid}
endlan
chassis_control "${dir}/chassis-control"
user 2 true "${USERNAME}" "${PASSWORD}" admin 32 md5
`;

const COMMANDS = `mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02
mc_enable 0x20
`;

const POWER_COMMANDS: Readonly<Record<string, string>> = { 'set power 0': 'off', 'set power 1': 'on' };

const withGuid = (guidOf: (target: Host) => string): Protocol => ({
  agent: 'fence_ipmilan',
  params: () => ({ lanplus: true, cipher: 3 }),

  async install(client, endpoint, target) {
    const { dir, socket } = endpoint;
    const control = `#!/bin/sh\nexec curl --silent --fail --unix-socket ${socket} --data "$*" http://localhost/\n`;
    await client.writeFile(`${dir}/chassis-control`, control, 0o755);
    await client.writeFile(`${dir}/lan.conf`, lanConfiguration(endpoint, guidOf(target)));
    await client.writeFile(`${dir}/commands`, COMMANDS);
    return ['ipmi_sim', '-n', '-c', `${dir}/lan.conf`, '-f', `${dir}/commands`, '-s', dir];
  },

  respond(power, _request, command) {
    if (command === 'get power') return [200, `power:${Number(power.isOn)}\n`];
    power.command(POWER_COMMANDS[command] ?? command);
    return [200, ''];
  },
});

/** Its system GUID is the host's system UUID, least significant byte first. */
export const ipmi = withGuid((target) =>
  Buffer.from(systemUuid(target).replaceAll('-', ''), 'hex').reverse().toString('hex'),
);

/** Its vendor has not set a system GUID, so only `node fence` can verify it. */
export const ipmiWithoutGuid = withGuid(() => 'f'.repeat(32));
