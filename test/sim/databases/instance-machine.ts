/** The `InstanceMachine` of a simulated host. */
import type { InstanceMachine } from '../../../node-agent/resources/index.ts';
import type { Agent } from '../agent.ts';
import { SimulatedCgroup } from './cgroups.ts';

export function instanceMachineOf(agent: Agent): InstanceMachine {
  const { host, process, disk } = agent;
  return {
    clock: process.clock,
    newId: () => host.world.newId(),
    cgroupAt: (path) => new SimulatedCgroup(path, host.processes, process),
    filesOf: (group) => {
      const name = `instance-${group}.json`;
      return {
        tools: '',
        calls: '',
        runtime: { read: () => host.runtime.get(name) ?? '', write: (text) => void host.runtime.set(name, text) },
        durable: {
          read: () => host.disk.read(name) ?? '',
          write: (text) => disk.write(name, text),
          remove: async () => host.disk.remove(name),
        },
        async listen(answer) {
          agent.answerCall = answer;
          return () => {
            if (agent.answerCall === answer) agent.answerCall = undefined;
          };
        },
      };
    },
  };
}
