# Proposes one pull request per week for the minor and patch updates of each ecosystem, and one for each major update.
version: 2
updates:
  - package-ecosystem: maven
    directory: /
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    commit-message: {prefix: build}
    groups:
      # Upgrades of Jetty, JRaft and its libraries need their own review; see ADR 2 and ADR 7 in docs/internals/adr.
      jetty: {patterns: ["org.eclipse.jetty*"]}
      maven: {update-types: [minor, patch], exclude-patterns: ["com.alipay.sofa:*", "com.google.protobuf:*", "com.lmax:*", "org.eclipse.jetty*", "org.jctools:*"]}
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    commit-message: {prefix: build}
    groups:
      github-actions: {update-types: [minor, patch]}
  - package-ecosystem: npm
    directories: [/registry-agent, /dev/website]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    commit-message: {prefix: build}
    groups:
      npm: {update-types: [minor, patch]}
  - package-ecosystem: docker
    directory: /
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    commit-message: {prefix: build}
    groups:
      docker: {update-types: [minor, patch]}
