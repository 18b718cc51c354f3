# A guest of one boot sector, because Linux is too slow under two layers of emulation. It counts in the disk's second
# sector, and prints each number to the serial port once it is written. The power button switches it off.
        .code16
        .set COUNT, 0x8000
        .set PM1, 0x600                 # ACPI status, enable (+2) and control (+4), as SeaBIOS maps them
        .set POWER_BUTTON, 0x100

        xor %ax, %ax
        mov %ax, %ds
        mov %ax, %es
        mov $PM1 + 2, %dx
        mov $POWER_BUTTON, %ax
        out %ax, %dx
        mov $0x0201, %ax                # read
        call disk

next:   incw COUNT
        mov $0x0301, %ax                # write
        call disk
        mov COUNT, %bx
        mov $0x3f8, %dx
        mov $4, %cx
digit:  rol $4, %bx                     # four hexadecimal digits
        mov %bl, %al
        and $15, %al
        add $'0', %al
        cmp $'9', %al
        jbe print
        add $'a' - '9' - 1, %al
print:  out %al, %dx
        loop digit
        mov $'\n', %al
        out %al, %dx

        mov $8, %cx                     # timer ticks
sleep:  sti
        hlt
        loop sleep
        mov $PM1, %dx
        in %dx, %ax
        test $POWER_BUTTON, %ax
        jz next
off:    mov $PM1 + 4, %dx
        mov $0x2000, %ax
        out %ax, %dx
        jmp off

disk:   mov $COUNT, %bx
        mov $2, %cx
        mov $0x80, %dx
        int $0x13
        jc off
        ret

        .org 510
        .word 0xaa55
