service {
  name    = "web"
  address = "web1"
  port    = 8080

  check {
    http     = "http://web1:8080/"
    interval = "2s"
    timeout  = "1s"
  }
}
