// The whole disk of a test guest: a boot sector for QEMU's machine `pc`. It boots in under a second without KVM.
// On the serial port it writes "boot", then a dot at each timer interrupt (18 a second), and "shutdown" when the ACPI
// power button makes it switch off. With IGNORES_BUTTON defined, it keeps running.
  .code16
  .set SERIAL, 0x3f8
  .set PCI_ADDRESS, 0xcf8
  .set PCI_DATA, 0xcfc
  .set PIIX4_PM_BASE, 0x80000b40  // device 00:01.3, register 0x40
  .set POWER_BUTTON, 0x100        // in PM1 status (base + 0) and PM1 enable (base + 2)
  .set SOFT_OFF, 0x2000           // in PM1 control (base + 4)

  .globl _start
_start:
  xor %ax, %ax
  mov %ax, %ds
  cld
  mov $PIIX4_PM_BASE, %eax
  mov $PCI_ADDRESS, %dx
  out %eax, %dx
  mov $PCI_DATA, %dx
  in %dx, %ax
  and $0xffc0, %ax
  mov %ax, %bx
  lea 2(%bx), %dx
  mov $POWER_BUTTON, %ax
  out %ax, %dx
  mov $boot, %si
  call print

idle:
  sti
  hlt
  mov $tick, %si
  call print
#ifdef IGNORES_BUTTON
  jmp idle
#endif
  mov %bx, %dx
  in %dx, %ax
  test $POWER_BUTTON, %ax
  jz idle

  mov $shutdown, %si
  call print
  lea 4(%bx), %dx
  mov $SOFT_OFF, %ax
  out %ax, %dx
off:
  hlt
  jmp off

print:
  mov $SERIAL, %dx
1:
  lodsb
  test %al, %al
  jz 2f
  out %al, %dx
  jmp 1b
2:
  ret

boot: .asciz "\nboot\n"
tick: .asciz "."
shutdown: .asciz "\nshutdown\n"

  .org 510
  .word 0xaa55
