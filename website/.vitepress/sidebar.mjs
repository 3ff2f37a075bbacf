import { existsSync, readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'

// Maps each sidebar title to a page in docs/ or to a nested section.
const sections = {
  'Overview': 'index',
  'Getting started': {
    'Quick start': 'getting-started/quick-start',
    'Install': 'getting-started/install',
    'Deploy a five-host cluster': 'getting-started/cluster',
    'Run a cluster on one host': 'getting-started/local-cluster',
  },
  'Concepts': {
    'Architecture': 'concepts/architecture',
    'Health and failure detection': 'concepts/health',
    'Consistency': 'concepts/consistency',
    'Sessions and locks': 'concepts/sessions',
    'Security model': 'concepts/security',
    'How HAProxy is updated': 'concepts/haproxy',
    'Glossary': 'concepts/glossary',
  },
  'Guides': {
    'Services': {
      'Register a service': 'guides/register-services',
      'Maintenance mode': 'guides/maintenance',
      'Zero-downtime deployments': 'guides/zero-downtime-deployments',
      'Forward DNS': 'guides/dns-forwarding',
      'Locks and watches': 'guides/locks-and-watches',
      'Test your application': 'guides/testing',
      'Test failure handling': 'guides/test-failure-handling',
    },
    'HAProxy': {
      'Set up HAProxy': 'guides/haproxy-setup',
      'Use an existing HAProxy configuration': 'guides/haproxy-existing',
      'Migrate from Traefik or fabio': 'guides/haproxy-from-traefik',
      'Select instances and backups': 'guides/haproxy-instances',
      'Route by host and path': 'guides/haproxy-routing',
      'Configure health checks': 'guides/haproxy-health-checks',
      'Terminate TLS': 'guides/haproxy-tls',
      'HTTPS with Let’s Encrypt': 'guides/haproxy-lets-encrypt',
      'TLS passthrough': 'guides/haproxy-sni-passthrough',
      'Rate limits': 'guides/haproxy-rate-limits',
      'Canary deployments': 'guides/canary-deployments',
      'PostgreSQL failover': 'guides/postgresql-failover',
      'A primary in a KV key': 'guides/haproxy-kv-primary',
      'Databases and WebSockets': 'guides/haproxy-long-connections',
      'High availability': 'guides/haproxy-high-availability',
    },
    'Integrations': {
      'Docker containers': 'guides/docker-services',
      'External services': 'guides/external-services',
      'Traefik': 'guides/traefik',
      'consul-template': 'guides/consul-template',
      'Prometheus': 'guides/prometheus',
      'Vault': 'guides/vault',
    },
    'Deploy': {
      'Production checklist': 'guides/production-checklist',
      'Configure an agent': 'guides/configure-agent',
      'Firewall ports': 'guides/firewall',
      'Size servers': 'guides/sizing',
      'Containers': 'guides/containers',
      'Kubernetes': 'guides/kubernetes',
      'Federate datacenters': 'guides/federation',
      'Migrate from Consul': 'guides/migrate-from-consul',
    },
    'Secure': {
      'Enable gossip encryption': 'guides/gossip-encryption',
      'Rotate the gossip key': 'guides/rotate-gossip-key',
      'Enable TLS and mTLS': 'guides/tls',
      'Renew certificates': 'guides/renew-certificates',
      'Enable ACLs': 'guides/enable-acls',
      'Manage ACL tokens': 'guides/acl-tokens',
      'Nomad workload identity': 'guides/nomad-workload-identity',
      'Replicate ACLs': 'guides/acl-replication',
      'Reverse proxy for the web UI': 'guides/reverse-proxy',
    },
    'Operate': {
      'Monitoring and alerts': 'guides/monitoring',
      'Notifications': 'guides/notifications',
      'Logging': 'guides/logging',
      'Add or replace a server': 'guides/add-server',
      'Remove a server or node': 'guides/remove-server',
      'Restart an agent': 'guides/restart-agent',
      'Upgrade': 'guides/upgrade',
      'Roll back an upgrade': 'guides/rollback',
      'Back up and restore': 'guides/backup-restore',
      'Outage recovery': 'guides/outage-recovery',
      'Troubleshooting': 'guides/troubleshooting',
    },
  },
  'Reference': {
    'registry CLI': 'reference/cli',
    'registry-haproxy CLI': 'reference/haproxy-cli',
    'CLI conventions': 'reference/cli-conventions',
    'Configuration files': 'reference/configuration-files',
    'Agent configuration': 'reference/agent-configuration',
    'registry-haproxy configuration': 'reference/haproxy-configuration',
    'registry-haproxy behavior': 'reference/haproxy',
    'HTTP API overview': 'reference/api-overview',
    'HTTP API endpoints': 'reference/http-api',
    'Health checks': 'reference/health-checks',
    'DNS': 'reference/dns',
    'Filtering': 'reference/filtering',
    'Prepared queries': 'reference/prepared-queries',
    'ACL rules': 'reference/acl',
    'Consul data': 'reference/consul-data',
    'Metrics': 'reference/metrics',
    'Limits': 'reference/limits',
    'Benchmarks': 'reference/benchmarks',
    'Web UI': 'reference/web-ui',
    'Versioning': 'reference/versioning',
  },
  'Differences from Consul': 'differences-from-consul',
  'Internals': {
    'Architecture': 'internals/architecture',
    'Code map': 'internals/where',
    'Add a feature': 'internals/adding-a-feature',
    'Testing': 'internals/testing',
    'Replicated state': 'internals/state',
    'Raft and server membership': 'internals/consensus',
    'Cluster identity': 'internals/cluster-identity',
    'Gossip': 'internals/gossip',
    'RPC': 'internals/rpc',
    'Storage': 'internals/storage',
    'Sessions and locks': 'internals/sessions',
    'Transactions': 'internals/transactions',
    'Threads and locks': 'internals/concurrency',
    'Performance': 'internals/performance',
    'Interoperability tests': 'internals/interop',
  },
}

// Titles of the sections that are generated from subdirectories.
const subsections = { 'reference/http-api': 'HTTP API by topic', 'internals/adr': 'Design decisions' }

/**
 * Returns the sidebar for the pages in the directory `docs`. A page that `sections` does not list is appended, under its
 * own title, to the last section that has a page in the same directory, or else to a new section named after the directory.
 */
export function sidebar(docs) {
  const sectionByDirectory = new Map()
  const listed = new Set()

  function section(text, entries, collapsed) {
    const items = []
    for (const [title, entry] of Object.entries(entries)) {
      if (typeof entry !== 'string') {
        items.push(section(title, entry, title !== 'Getting started'))
        continue
      }
      if (!existsSync(path.join(docs, `${entry}.md`))) {
        throw new Error(`sidebar.mjs lists docs/${entry}.md, which does not exist`)
      }
      items.push({ text: title, link: `/${entry}`.replace(/index$/, '') })
      listed.add(entry)
      sectionByDirectory.set(path.dirname(entry), items)
    }
    return { text, items, collapsed }
  }

  const root = section('', sections)
  const pages = readdirSync(docs, { recursive: true }).filter((file) => file.endsWith('.md')).sort()
  for (const page of pages.map((file) => file.slice(0, -'.md'.length)).filter((page) => !listed.has(page))) {
    const directory = path.dirname(page)
    if (!sectionByDirectory.has(directory)) {
      sectionByDirectory.set(directory, [])
      const text = subsections[directory] ?? directory
      sectionByDirectory.get(path.dirname(directory)).push({ text, items: sectionByDirectory.get(directory), collapsed: true })
    }
    const title = readFileSync(path.join(docs, `${page}.md`), 'utf8').match(/^# (.*)/m)[1]
    sectionByDirectory.get(directory).push({ text: title.replaceAll('`', ''), link: `/${page}` })
  }
  return root.items
}
