# Starts Pebble, the test server of Let's Encrypt, and makes the name likes.example.com point to this machine.
# Source this file only with a private network and a private /etc. It writes pebble.* to the current folder.
# Pebble validates on port 80 and on $tls_port. Its certificates last for $lifetime seconds.

ip address add 192.0.2.1/32 dev lo
printf '127.0.0.1 localhost\n192.0.2.1 likes.example.com\n' >/etc/hosts

openssl req -x509 -newkey ed25519 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout pebble.key -out pebble.pem
cat >pebble.json <<END
{"pebble": {
  "listenAddress": ":14000", "managementListenAddress": ":15000", "certificate": "pebble.pem", "privateKey": "pebble.key",
  "httpPort": 80, "tlsPort": ${tls_port:-443}, "certificateValidityPeriod": ${lifetime:-7776000}
}}
END

(PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0 pebble -config pebble.json &>pebble.log &)
curl --silent --fail --cacert pebble.pem --retry 6 --retry-connrefused https://localhost:15000/roots/0 >>/etc/ssl/certs/ca-certificates.crt

export LIKEWISE_ACME_DIRECTORY=https://localhost:14000/dir
export LIKEWISE_ACME_CA=$PWD/pebble.pem
