/** The verdict on a command of a script that is neither `pcs` nor `crm`. */
import type { Finding } from '../../../draft.ts';
import { USE_THE_CIB } from '../statements.ts';

function names(list: string): ReadonlySet<string> {
  return new Set(list.split(/\s+/));
}

const OF_THE_SCRIPT = names(
  `echo printf sleep set unset cd pushd popd exit return true false : test [ [[ read wait trap shift break continue clear date
  grep egrep awk cut head tail wc sort tr less more ls pwd which logger fi done esac }`,
);
const SHOWING = names(
  'crm_mon crm_verify crm_simulate corosync-cfgtool corosync-cmapctl corosync-quorumtool journalctl ps ping df lsblk watch',
);
const OF_THE_MACHINE = names(
  `yum dnf apt apt-get zypper rpm dpkg pip subscription-manager systemctl service chkconfig update-rc.d firewall-cmd ufw iptables
  setenforce semanage setsebool restorecon chcon passwd chpasswd useradd usermod groupadd mkdir mktemp rm rmdir cp mv ln touch chmod chown
  chgrp cat tee sed vi vim nano scp rsync wget curl tar mount umount mkfs fdisk parted dd pvcreate vgcreate lvcreate vgchange lvchange
  pvs vgs lvs drbdadm modprobe sysctl ip hostname hostnamectl ssh-keygen ssh-copy-id corosync-keygen exportfs dracut reboot`,
);
const CHANGING = /^(?:cibadmin|crm_\w+|attrd_updater|stonith_admin)$/;

export function verdictOn(program: string): Pick<Finding, 'verdict' | 'what'> {
  if (OF_THE_SCRIPT.has(program)) return { verdict: 'not needed', what: 'it only serves the script' };
  if (SHOWING.has(program)) return { verdict: 'not needed', what: 'it only shows something' };
  if (OF_THE_MACHINE.has(program.startsWith('mkfs.') ? 'mkfs' : program))
    return {
      verdict: 'not needed',
      what: 'it prepares the machine, and is no part of the configuration of the cluster',
    };
  const what = CHANGING.test(program)
    ? `it may change the configuration, and the import does not carry it out: ${USE_THE_CIB}`
    : `the import does not know this line: if it changes the configuration, ${USE_THE_CIB}`;
  return { verdict: 'not possible', what };
}
