service {
  name    = "web"
  address = "web2"
  port    = 8080

  check {
    http     = "http://web2:8080/"
    interval = "2s"
    timeout  = "1s"
  }
}
