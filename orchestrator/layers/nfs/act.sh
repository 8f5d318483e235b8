# Starting and stopping the NFS server.
start_nfs() { service start nfs-server; }
stop_nfs() { service stop nfs-server; }
