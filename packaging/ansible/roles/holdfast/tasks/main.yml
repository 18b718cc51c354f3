---
- name: Read the cluster's status and check each node's identity
  ansible.builtin.import_tasks: status.yml

- name: Install the package and the policy
  ansible.builtin.import_tasks: install.yml

- name: Join the cluster
  ansible.builtin.import_tasks: join.yml

# With `serial`, only the last batch applies the document: the nodes need their policies first.
- name: Apply the document
  ansible.builtin.import_tasks: apply.yml
  when:
    - holdfast_document | length > 0
    - ansible_play_hosts | last in ansible_play_batch
