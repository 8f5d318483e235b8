# How many threads the NFS server has in the kernel.
# Needs: node/look.sh
look_nfs() { say nfs; [ ! -r /proc/fs/nfsd/threads ] || first /proc/fs/nfsd/threads; }
