vrrp_script proxy {
    script "/usr/bin/systemctl is-active --quiet haproxy"
}

vrrp_script backends {
    script "/usr/local/bin/count-backends --min 2"
    interval 5
    timeout 3
    fall 2
    rise 4
}
