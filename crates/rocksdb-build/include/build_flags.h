// Precedes every source. RocksDB's private headers need the macros that RocksDB itself was built with.

#pragma once

#define NDEBUG 1
#define OS_LINUX 1
#define ROCKSDB_PLATFORM_POSIX 1
#define HAVE_ALIGNED_NEW 1

// Without these, the headers would refer to counters that only some builds of RocksDB have.
#define NPERF_CONTEXT 1
#define NIOSTATS_CONTEXT 1
