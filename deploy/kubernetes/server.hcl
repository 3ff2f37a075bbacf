server           = true
bootstrap_expect = 3
client_addr      = "0.0.0.0"

# The headless service provides these names. They are resolved again on every attempt, so pods can change their addresses.
retry_join = [
  "registry-server-0.registry-server",
  "registry-server-1.registry-server",
  "registry-server-2.registry-server",
]

# The tokens are in the Secret.
acl {
  enabled        = true
  default_policy = "deny"
}

ui_config {
  enabled = true
}
