// The macros that RocksDB and its extensions are compiled with. The compiler includes this file before every source.
//
// The extensions use RocksDB's private headers, whose types and inline functions depend on these macros. Unless a comment
// says otherwise, each macro has the value that the build script of librocksdb-sys gives it, so this file is also right
// when that crate builds RocksDB.

#pragma once

#define NDEBUG 1
#define LZ4 1
#define HAVE_ALIGNED_NEW 1
#define HAVE_UINT128_EXTENSION 1
#define ROCKSDB_PLATFORM_POSIX 1
#define ROCKSDB_LIB_IO_POSIX 1

#if defined(__linux__)
#define OS_LINUX 1
#define ROCKSDB_SCHED_GETCPU_PRESENT 1
#define ROCKSDB_AUXV_GETAUXVAL_PRESENT 1
#define ROCKSDB_FALLOCATE_PRESENT 1
#define ROCKSDB_RANGESYNC_PRESENT 1
#elif defined(__APPLE__)
#define OS_MACOSX 1
#else
#error "add the macros that librocksdb-sys defines for this system"
#endif

// These remove performance counters that nothing reads. librocksdb-sys keeps the counters, which does no harm: they
// change no type, and the extensions do not refer to them.
#define NPERF_CONTEXT 1
#define NIOSTATS_CONTEXT 1
