"""The files of Samba and NFS beside a service. Both nodes have them beforehand, so that a take-over writes none.

They are apart from the layer `files`, because fencing must not depend on whether a share is as cluster.toml says."""
