# Three balancers, a reserved IP and a firewall. The API token is in DIGITALOCEAN_TOKEN.
terraform {
  required_providers {
    digitalocean = {
      source  = "digitalocean/digitalocean"
      version = "~> 2.40"
    }
  }
}

variable "region" {
  type    = string
  default = "nyc3"
}

variable "ssh_keys" {
  type        = list(string)
  description = "IDs or fingerprints of the keys that may log in as root."
}

variable "admins" {
  type        = list(string)
  description = "The networks from which they may do so."
}

resource "digitalocean_vpc" "web" {
  name   = "web-${var.region}"
  region = var.region
}

# Without a droplet, and without a digitalocean_reserved_ip_assignment: buoy moves the address, and
# Terraform would move it back.
resource "digitalocean_reserved_ip" "web" {
  region = var.region

  lifecycle {
    ignore_changes = [droplet_id] # known to Terraform after an import
  }
}

resource "digitalocean_tag" "balancer" {
  name = "balancer"
}

resource "digitalocean_droplet" "lb" {
  for_each = toset(["lb1", "lb2", "lb3"])

  name     = each.key
  region   = var.region
  vpc_uuid = digitalocean_vpc.web.id
  image    = "debian-13-x64"
  size     = "s-1vcpu-1gb"
  ssh_keys = var.ssh_keys
  tags     = [digitalocean_tag.balancer.id]

  user_data = replace(
    file("${path.module}/../cloud-init.yaml"),
    "203.0.113.10", digitalocean_reserved_ip.web.ip_address
  )

  lifecycle {
    # A change of these would make new droplets, all three at once. One that you replace by hand
    # (-replace) comes back with `buoy join --replace`.
    ignore_changes = [image, ssh_keys, user_data]
  }
}

resource "digitalocean_firewall" "balancer" {
  name = "balancer"
  tags = [digitalocean_tag.balancer.id]

  dynamic "inbound_rule" {
    for_each = ["80", "443"]
    content {
      protocol         = "tcp"
      port_range       = inbound_rule.value
      source_addresses = ["0.0.0.0/0", "::/0"]
    }
  }

  # Only between the members.
  inbound_rule {
    protocol    = "tcp"
    port_range  = "7400"
    source_tags = [digitalocean_tag.balancer.id]
  }

  inbound_rule {
    protocol         = "tcp"
    port_range       = "22"
    source_addresses = var.admins
  }

  dynamic "outbound_rule" {
    for_each = ["tcp", "udp"]
    content {
      protocol              = outbound_rule.value
      port_range            = "1-65535"
      destination_addresses = ["0.0.0.0/0", "::/0"]
    }
  }
}

output "reserved_ip" {
  value = digitalocean_reserved_ip.web.ip_address
}

# For copy-secrets.sh: ../copy-secrets.sh $(terraform output -raw droplets)
output "droplets" {
  value = join(" ", [for lb in digitalocean_droplet.lb : lb.ipv4_address])
}
