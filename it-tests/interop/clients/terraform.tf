terraform {
  backend "consul" {
    path = "terraform-state"
  }
  required_providers {
    consul = { source = "hashicorp/consul" }
  }
}

variable "port" {
  default = 5432
}

# Makes the Terraform state exceed the size limit of a single key.
resource "terraform_data" "large" {
  input = sensitive(format("%-600000s", "large"))
}

resource "consul_node" "outside" {
  name    = "terraform-outside"
  address = "10.0.0.9"
  meta    = { rack = "1" }
}

resource "consul_service" "db" {
  name = "terraform-db"
  node = consul_node.outside.name
  port = var.port
  tags = ["primary"]
  check {
    check_id = "terraform-db"
    name     = "reported by others"
    status   = "passing"
    interval = "5s"
    timeout  = "1s"
    http     = "http://10.0.0.9/"
  }
}

resource "consul_key_prefix" "settings" {
  path_prefix = "terraform/"
  subkeys     = { a = "1", "b/c" = "2" }
}

resource "consul_prepared_query" "db" {
  name         = "terraform-db"
  service      = consul_service.db.name
  only_passing = true
  failover {
    nearest_n = 1
  }
}

data "consul_service_health" "db" {
  name    = consul_service.db.name
  passing = true
}

data "consul_key_prefix" "settings" {
  path_prefix = consul_key_prefix.settings.path_prefix
}
