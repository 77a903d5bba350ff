"""A plugin for pytest. Some tests of etcd3 connect to the default port, which may belong to another server."""

import os

import etcd3

etcd3.client.__defaults__ = ("127.0.0.1", int(os.environ["ETCD_PORT"]), *etcd3.client.__defaults__[2:])
