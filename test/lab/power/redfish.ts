/** A stand-in BMC for fence_redfish, with one ComputerSystem whose id is the host's system UUID. nginx ends its TLS. */
import type { Host } from '../hosts/host.ts';
import { type Endpoint, PASSWORD, type Protocol, USERNAME } from './device.ts';
import { systemUuid } from './hardware.ts';

const AUTHORIZATION = `Basic ${btoa(`${USERNAME}:${PASSWORD}`)}`;
const RESET_TYPES: Readonly<Record<string, string>> = { ForceOff: 'off', On: 'on' };

const systemUri = (host: Host) => `/redfish/v1/Systems/${systemUuid(host)}`;
const error = (code: string) => JSON.stringify({ error: { code: `Base.1.8.${code}` } });

const nginxConfiguration = ({ address, port, dir, socket }: Endpoint) => `daemon off;
master_process off;
pid ${dir}/nginx.pid;
events {}
http {
  server {
    listen ${address}:${port} ssl;
    ssl_certificate ${dir}/certificate.pem;
    ssl_certificate_key ${dir}/key.pem;
    location / { proxy_pass http://unix:${socket}; }
  }
}
`;

export const redfish: Protocol = {
  agent: 'fence_redfish',
  params: (target) => ({ ssl_insecure: true, systems_uri: systemUri(target) }),

  async install(client, endpoint) {
    const { dir } = endpoint;
    await client.writeFile(`${dir}/nginx.conf`, nginxConfiguration(endpoint));
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', `${dir}/key.pem`];
    await client.mustExec(['openssl', 'req', '-x509', '-subj', '/CN=bmc', ...key, '-out', `${dir}/certificate.pem`]);
    return ['nginx', '-c', `${dir}/nginx.conf`];
  },

  respond(power, { method, url, headers }, body) {
    const system = systemUri(power.host);
    const target = `${system}/Actions/ComputerSystem.Reset`;
    if (headers.authorization !== AUTHORIZATION) return [401, error('NoValidSession')];
    if (method === 'GET' && url === system) {
      const state = { PowerState: power.isOn ? 'On' : 'Off', Actions: { '#ComputerSystem.Reset': { target } } };
      return [200, JSON.stringify(state)];
    }
    if (method !== 'POST' || url !== target) return [404, error('ResourceMissingAtURI')];
    const { ResetType: type } = JSON.parse(body) as { ResetType: string };
    // iDRAC refuses to switch off a machine that is off
    if (type === 'ForceOff' && !power.isOn) return [409, error('NoOperation')];
    power.command(RESET_TYPES[type] ?? type);
    return [204, ''];
  },
};
