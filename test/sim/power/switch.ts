/** The hardware that switches one machine: a BMC, two PDU outlets, or a hypervisor. */
import type { Host } from '../host.ts';
import type { Random } from '../random.ts';

export const GUEST = { agent: 'fence_virsh', outlets: 1, namesUuid: true } as const;
const KINDS = [
  { agent: 'fence_ipmilan', outlets: 1, namesUuid: false },
  { agent: 'fence_redfish', outlets: 1, namesUuid: true },
  { agent: 'fence_redfish', outlets: 1, namesUuid: true },
  { agent: 'fence_apc_snmp', outlets: 2, namesUuid: false },
  GUEST,
] as const;

/** `refuses-off`: only `status` works. `ignores-off`: it confirms `off`, and stays on. */
export type SwitchFault = 'slow' | 'hangs' | 'fails' | 'refuses-off' | 'ignores-off';

export class PowerSwitch {
  /** Undefined: a spare machine outside the cluster. */
  readonly host: Host | undefined;
  readonly kind: (typeof KINDS)[number];
  readonly uuid: string;
  readonly hibernates: boolean;
  /** A guest that its hypervisor may save. Entries for the other guests have `neverSaved`. */
  readonly mayBeSaved: boolean;
  /** By outlet, the boot in which it was cut. Whoever boots the machine switches all its outlets on. */
  readonly #cutInBoot = new Map<number, number>();
  fault: SwitchFault | undefined;

  constructor(random: Random, host?: Host) {
    this.host = host;
    this.kind = random.pick(KINDS);
    this.uuid = `uuid-${host?.name ?? 'spare'}`;
    this.hibernates = random.chance(0.07);
    this.mayBeSaved = this.isGuest && random.chance(0.6);
  }

  get isGuest(): boolean {
    return this.kind === GUEST;
  }

  get outlets(): number[] {
    return Array.from({ length: this.kind.outlets }, (_, outlet) => outlet);
  }

  #isCut(outlet: number): boolean {
    return this.#cutInBoot.get(outlet) === (this.host?.boots ?? 0);
  }

  /** True if a fence agent has switched the machine off, and it has not booted since. */
  get isSwitchedOff(): boolean {
    return this.outlets.every((outlet) => this.#isCut(outlet));
  }

  /** A PDU reads its outlet, whatever the machine does. */
  read(outlet: number): 'on' | 'off' {
    const { host } = this;
    const isOff = host === undefined || this.kind.outlets > 1 ? this.#isCut(outlet) : !host.powered || host.isSaved;
    return isOff ? 'off' : 'on';
  }

  /** A hibernated host survives. A hypervisor saves no guest after it has accepted this command. */
  off(outlet: number): void {
    if (this.hibernates && this.host?.isSaved === true) return;
    this.#cutInBoot.set(outlet, this.host?.boots ?? 0);
    if (this.isSwitchedOff) this.host?.powerOff();
  }

  on(outlet: number): void {
    this.#cutInBoot.delete(outlet);
    if (this.host?.isSaved === true) this.host.wake();
    this.host?.powerOn();
  }
}
