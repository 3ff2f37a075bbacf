import { existsSync, readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'

// Maps each sidebar title to a page in docs/ or to a nested section.
const sections = {
  'Overview': 'index',
  'Getting started': {
    'Quick start': 'getting-started/quick-start',
    'Run a cluster on one host': 'getting-started/local-cluster',
    'Install': 'getting-started/install',
    'Balance a service on three hosts': 'getting-started/three-hosts',
    'Deploy a five-host cluster': 'getting-started/cluster',
  },
  'Concepts': {
    'Architecture': 'concepts/architecture',
    'Health and failure detection': 'concepts/health',
    'Consistency': 'concepts/consistency',
    'Sessions and locks': 'concepts/sessions',
    'Security model': 'concepts/security',
    'Glossary': 'concepts/glossary',
  },
  'Guides': {
    'Register and discover services': {
      'Register a service': 'guides/register-services',
      'Forward DNS': 'guides/dns-forwarding',
      'Use KV, locks and watches': 'guides/locks-and-watches',
    },
    'Load balance with HAProxy': {
      'Set up HAProxy': 'guides/haproxy-setup',
      'Route by host and path': 'guides/haproxy-routing',
      'Configure HTTPS and TLS': 'guides/haproxy-tls',
      'Select instances and backups': 'guides/haproxy-instances',
      'Configure health checks': 'guides/haproxy-health-checks',
      'Deploy with zero downtime': 'guides/deployments',
      'Proxy databases and WebSockets': 'guides/haproxy-databases',
      'Make HAProxy highly available': 'guides/haproxy-high-availability',
      'Recipes': 'guides/haproxy-recipes',
    },
    'Test an application': {
      'Test against a real cluster': 'guides/testing',
      'Test failure handling': 'guides/test-failure-handling',
    },
    'Deploy a cluster': {
      'Production checklist': 'guides/production-checklist',
      'Configure an agent': 'guides/configure-agent',
      'Configure the network': 'guides/networking',
      'Size servers': 'guides/sizing',
      'Run in containers': 'guides/containers',
      'Run on Kubernetes': 'guides/kubernetes',
      'Federate datacenters': 'guides/federation',
      'Replicate ACLs': 'guides/replicate-acls',
    },
    'Secure a cluster': {
      'Encrypt gossip': 'guides/gossip-encryption',
      'Enable TLS and mTLS': 'guides/tls',
      'Enable ACLs': 'guides/enable-acls',
      'Manage ACL tokens': 'guides/acl-tokens',
      'Proxy the web UI': 'guides/reverse-proxy',
    },
    'Operate a cluster': {
      'Set up monitoring': 'guides/monitoring',
      'Send notifications': 'guides/notifications',
      'Configure logging': 'guides/logging',
      'Drain and restart nodes': 'guides/maintenance',
      'Add or remove a server': 'guides/servers',
      'Join a cluster in a cloud': 'guides/cloud-auto-join',
      'Upgrade or roll back': 'guides/upgrade',
      'Back up and restore': 'guides/backup-restore',
    },
    'Fix a problem': {
      'Troubleshoot by symptom': 'guides/troubleshooting',
      'Recover from an outage': 'guides/outage-recovery',
    },
    'Migrate': {
      'From Consul': 'guides/migrate-from-consul',
      'Operate a migrated host': 'guides/migrated-hosts',
      'Roll back to Consul': 'guides/roll-back-to-consul',
      'From your own haproxy.cfg': 'guides/haproxy-existing',
      'From Traefik or fabio': 'guides/haproxy-from-traefik',
    },
    'Connect other tools': {
      'consul-template': 'guides/consul-template',
      'Nomad': 'guides/nomad-workload-identity',
      'Prometheus': 'guides/prometheus',
      'Traefik': 'guides/traefik',
      'Vault': 'guides/vault',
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
    'Health summary': 'reference/health-summary',
    'Watches and locked commands': 'reference/watches',
    'DNS': 'reference/dns',
    'Filtering': 'reference/filtering',
    'Prepared queries': 'reference/prepared-queries',
    'Federation': 'reference/federation',
    'ACL rules': 'reference/acl',
    'Consul compatibility': 'reference/consul-compatibility',
    'Snapshots and Consul data': 'reference/consul-data',
    'Metrics': 'reference/metrics',
    'Test cluster': 'reference/test-cluster',
    'Limits': 'reference/limits',
    'Container images': 'reference/images',
    'Benchmarks': 'reference/benchmarks',
    'Web UI': 'reference/web-ui',
    'Versioning': 'reference/versioning',
    'Earlier development builds': 'reference/development-builds',
  },
  'Differences from Consul': 'differences-from-consul',
  'Internals': {
    'Architecture': 'internals/architecture',
    'Code map': 'internals/where',
    'Extend the code': 'internals/adding-a-feature',
    'Testing': 'internals/testing',
    'Publish a release': 'internals/releasing',
    'Replicated state': 'internals/state',
    'Raft and server membership': 'internals/consensus',
    'Cluster identity': 'internals/cluster-identity',
    'Gossip': 'internals/gossip',
    'RPC': 'internals/rpc',
    'Storage': 'internals/storage',
    'Sessions and locks': 'internals/sessions',
    'Transactions': 'internals/transactions',
    'HAProxy controller': 'internals/haproxy-controller',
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
