# The witness votes and never holds the address: it runs on any small machine, without
# HAProxy and without a token.
cluster: web
node:
  id: witness
  listen: 10.114.0.9          # CHANGE: the private address of this machine
  role: witness
