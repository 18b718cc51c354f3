---
- name: Stop after the first failure
  ansible.builtin.fail:
    msg: The roll has stopped, because {{ holdfast_roll_hosts | difference(ansible_play_batch) | join(', ') }} failed.
  when: holdfast_roll_hosts | difference(ansible_play_batch) | length > 0

- name: Roll this node
  when: inventory_hostname == holdfast_roll_host
  block:
    - name: Acquire the maintenance slot and drain the node
      ansible.builtin.command:
        argv: >-
          {{ holdfast_cli + ['node', 'slot', 'acquire', '--reason', 'Ansible'] + holdfast_slot_args
             + (['--reboot'] if holdfast_roll_reboot | bool else []) }}
      delegate_to: "{{ holdfast_admin_host }}"
      vars:
        ansible_become: "{{ holdfast_delegated_become }}"
      register: holdfast_slot_result
      changed_when: holdfast_slot_result.rc == 0 and (holdfast_slot_result.stdout | from_json).changed
      when: not ansible_check_mode

    - name: Run holdfast_roll_tasks
      ansible.builtin.include_tasks: "{{ holdfast_roll_tasks }}"
      when: holdfast_roll_tasks | length > 0

    - name: Run the notified handlers while the node is drained
      ansible.builtin.meta: flush_handlers

    - name: Reboot the node
      ansible.builtin.reboot:
        reboot_timeout: "{{ holdfast_roll_timeout }}"
      when: holdfast_roll_reboot | bool

    - name: Release the slot when the node is healthy
      ansible.builtin.command:
        argv: "{{ holdfast_cli + ['node', 'slot', 'release'] + holdfast_slot_args }}"
      delegate_to: "{{ holdfast_admin_host }}"
      vars:
        ansible_become: "{{ holdfast_delegated_become }}"
      register: holdfast_slot_result
      changed_when: holdfast_slot_result.rc == 0 and (holdfast_slot_result.stdout | from_json).changed
      when: not ansible_check_mode

    - name: Stop if the slot was cancelled
      ansible.builtin.fail:
        msg: "{{ holdfast_node }} lost the maintenance slot during the work, so its health was not checked. See holdfast events."
      when: not ansible_check_mode and holdfast_slot_result is not changed
