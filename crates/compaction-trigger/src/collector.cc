// A collector of table properties that asks for a compaction. RocksDB's C API cannot define one.

#include <cstddef>
#include <cstdint>
#include <memory>

#include "rocksdb/table_properties.h"

// The C API leaves this type to its users, who have to define it like RocksDB's db/c.cc.
struct rocksdb_table_properties_collector_factory_t {
  std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> rep;
};

// The same as in lib.rs.
struct Trigger {
  size_t removals;
  bool (*counts)(const char* key, size_t length);
};

namespace {

constexpr const char* kName = "kvcluster.removals_in_a_row";

// Sees the entries of one new table, in order.
class Collector final : public rocksdb::TablePropertiesCollector {
 public:
  explicit Collector(Trigger trigger) : trigger_(trigger) {}

  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& /*value*/, rocksdb::EntryType type,
                             rocksdb::SequenceNumber /*sequence*/, uint64_t /*file_size*/) override {
    if (!NeedCompact()) {
      const bool is_in_row = type == rocksdb::kEntryDelete && trigger_.counts(key.data(), key.size());
      row_ = is_in_row ? row_ + 1 : 0;
    }
    return rocksdb::Status::OK();
  }

  bool NeedCompact() const override { return row_ >= trigger_.removals; }

  rocksdb::Status Finish(rocksdb::UserCollectedProperties* /*properties*/) override { return rocksdb::Status::OK(); }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  const char* Name() const override { return kName; }

 private:
  Trigger trigger_;
  size_t row_ = 0;
};

class Factory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  explicit Factory(Trigger trigger) : trigger_(trigger) {}

  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context /*context*/) override {
    return new Collector(trigger_);
  }

  const char* Name() const override { return kName; }

 private:
  Trigger trigger_;
};

}  // namespace

extern "C" rocksdb_table_properties_collector_factory_t* compaction_trigger_create(Trigger trigger) {
  return new rocksdb_table_properties_collector_factory_t{std::make_shared<Factory>(trigger)};
}
