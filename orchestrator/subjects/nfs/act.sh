# Starting and stopping the NFS server.
# Needs: layers/act.sh
start_nfs() { service start nfs-server; }
stop_nfs() { flush_drbd_mounts; service stop nfs-server; }
