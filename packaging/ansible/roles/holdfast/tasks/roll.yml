---
- name: Read the cluster's status and check each node's identity
  ansible.builtin.import_tasks: status.yml

- name: Check the request before any node is drained
  ansible.builtin.assert:
    that:
      - holdfast_identity.stat.exists
      - holdfast_status.nodes[holdfast_node].joined | default(false)
      - holdfast_roll_tasks is file or (not holdfast_roll_tasks and holdfast_roll_reboot | bool)
    fail_msg: >-
      {{ holdfast_node }} must be a node of {{ holdfast_cluster }}, and a roll needs
      holdfast_roll_tasks (the absolute path of a file) or holdfast_roll_reboot.
    quiet: true
  any_errors_fatal: true

# The holder of an interrupted roll's slot comes first, because no other node can acquire it.
- name: Rank the nodes by the number of groups that they own
  ansible.builtin.set_fact:
    holdfast_roll_entry:
      host: "{{ inventory_hostname }}"
      needed: "{{ holdfast_resumes or holdfast_roll_needed | bool }}"
      rank: "{{ [not holdfast_resumes, holdfast_status.groups.values() | selectattr('owner', 'eq', holdfast_node) | list | length] }}"
    holdfast_roll_hosts: "{{ ansible_play_batch }}"
  vars:
    holdfast_resumes: "{{ holdfast_status.slot.node | default('') == holdfast_node and holdfast_status.slot.task == holdfast_slot_task }}"

- name: Roll one node at a time
  ansible.builtin.include_tasks: roll_node.yml
  loop: >-
    {{ holdfast_roll_hosts | map('extract', hostvars, 'holdfast_roll_entry') | selectattr('needed')
       | sort(attribute='rank') | map(attribute='host') | list }}
  loop_control:
    loop_var: holdfast_roll_host
