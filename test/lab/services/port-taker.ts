/** Occupies a UDP port on all addresses until killed: node port-taker.ts PORT. Prints a line once it is bound. */
import { createSocket } from 'node:dgram';

const socket = createSocket('udp6');
socket.bind({ address: '::', port: Number(process.argv[2]), exclusive: true }, () => process.stdout.write('taken\n'));
