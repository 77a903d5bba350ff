#pragma once

#include "rocksdb/options.h"

// The C API leaves this type to its users, who have to define it like RocksDB's db/c.cc.
struct rocksdb_options_t {
  rocksdb::Options rep;
};
