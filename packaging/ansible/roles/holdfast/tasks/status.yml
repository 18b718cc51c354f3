---
- name: Share each host's settings with the play
  ansible.builtin.set_fact:
    holdfast_member:
      node: "{{ holdfast_node }}"
      cluster: "{{ holdfast_cluster }}"
      admin_become: "{{ holdfast_admin_become | bool }}"

- name: Check the names of the cluster and its nodes
  ansible.builtin.assert:
    that:
      - holdfast_cluster | length > 0
      - holdfast_members | map(attribute='cluster') | unique | length == 1
      - holdfast_members | map(attribute='node') | unique | length == holdfast_members | length
    fail_msg: All hosts of a play need the same holdfast_cluster, and each its own holdfast_node.
    quiet: true
  vars:
    holdfast_members: "{{ ansible_play_batch | map('extract', hostvars, 'holdfast_member') | list }}"

- name: Query the coordinator # noqa: run-once[task]
  ansible.builtin.command:
    argv: "{{ holdfast_cli + ['status'] }}"
  delegate_to: "{{ holdfast_admin_host }}"
  vars:
    ansible_become: "{{ holdfast_delegated_become }}"
  run_once: true
  check_mode: false
  register: holdfast_status_result
  changed_when: false
  failed_when:
    - holdfast_status_result.rc != 0
    - (holdfast_status_result.stdout | default('{}', true) | from_json).error.code | default('') != 'cluster-unknown'

- name: Probe the node's identity
  ansible.builtin.stat:
    path: "{{ holdfast_state_dir }}/node.json"
  register: holdfast_identity

- name: Read the node's identity
  ansible.builtin.slurp:
    src: "{{ holdfast_state_dir }}/node.json"
  register: holdfast_identity_file
  when: holdfast_identity.stat.exists

# An empty cluster must not take the place of one that the coordinator has lost.
- name: Check that a joined node belongs to this cluster
  ansible.builtin.assert:
    that:
      - holdfast_joined.cluster == holdfast_cluster
      - holdfast_joined.node == holdfast_node
      - holdfast_cluster_exists
    fail_msg: >-
      This machine is node {{ holdfast_joined.node }} of cluster {{ holdfast_joined.cluster }} at {{ holdfast_joined.url }}.
      Correct holdfast_node, holdfast_cluster, holdfast_context or holdfast_url; if the coordinator has lost the cluster, restore it.
    quiet: true
  vars:
    holdfast_joined: "{{ holdfast_identity_file.content | b64decode | from_json }}"
  any_errors_fatal: true
  when: holdfast_identity.stat.exists
