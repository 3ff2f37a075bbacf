# Tests Ansible's Consul modules: community.general.consul, consul_kv and consul_session.
- hosts: localhost
  connection: local
  gather_facts: false
  vars:
    host: "{{ lookup('env', 'REGISTRY_HOST') }}"
    port: "{{ lookup('env', 'REGISTRY_PORT') | int }}"
    agent: "http://{{ lookup('env', 'CONSUL_HTTP_ADDR') }}"
  tasks:
    - name: Register a service with a check
      community.general.consul:
        {host: "{{ host }}", port: "{{ port }}", service_name: from-ansible, service_id: a1, service_port: 8080,
         tags: [x, y], ttl: 1h, check_id: "service:a1", check_name: "service from-ansible"}
      register: first
    - name: Register the same service again
      community.general.consul:
        {host: "{{ host }}", port: "{{ port }}", service_name: from-ansible, service_id: a1, service_port: 8080,
         tags: [x, y], ttl: 1h, check_id: "service:a1", check_name: "service from-ansible"}
      register: again
    - uri: {url: "{{ agent }}/v1/catalog/service/from-ansible"}
      register: catalog
      until: catalog.json | length == 1
      retries: 20
      delay: 1
    - assert:
        that:
          - first.changed
          - catalog.json[0].ServiceTags == ['x', 'y']
          - catalog.json[0].ServicePort == 8080
    - name: Set a key
      community.general.consul_kv: {host: "{{ host }}", port: "{{ port }}", key: ansible/k, value: v1}
      register: set
    - community.general.consul_kv: {host: "{{ host }}", port: "{{ port }}", key: ansible/k, value: v1}
      register: same
    - community.general.consul_kv: {host: "{{ host }}", port: "{{ port }}", key: ansible/k, value: v2, cas: "0"}
      register: rejected
    - assert: {that: [set.changed, not same.changed, not rejected.changed]}
    - name: Create a session for a lock
      community.general.consul_session:
        {host: "{{ host }}", port: "{{ port }}", name: by-ansible, behavior: delete, delay: 0}
      register: session
    - community.general.consul_kv:
        {host: "{{ host }}", port: "{{ port }}", key: ansible/lock, value: mine, session: "{{ session.session_id }}",
         state: acquire}
      register: lock
    - community.general.consul_session: {host: "{{ host }}", port: "{{ port }}", state: list}
      register: sessions
    - assert:
        that:
          - lock.changed
          - sessions.sessions | selectattr('ID', 'equalto', session.session_id) | list | length == 1
    - community.general.consul_session:
        {host: "{{ host }}", port: "{{ port }}", state: absent, id: "{{ session.session_id }}"}
    - uri: {url: "{{ agent }}/v1/kv/ansible/lock", status_code: 404}
    - community.general.consul_kv: {host: "{{ host }}", port: "{{ port }}", key: ansible, state: absent, recurse: true}
    - name: Deregister the service
      community.general.consul: {host: "{{ host }}", port: "{{ port }}", service_id: a1, state: absent}
    - uri: {url: "{{ agent }}/v1/agent/service/a1", status_code: 404}
