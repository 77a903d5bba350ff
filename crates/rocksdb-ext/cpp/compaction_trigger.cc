// A collector of table properties that leaves its work to callbacks. RocksDB's C API cannot define one.

#include <cstddef>
#include <cstdint>
#include <memory>

#include "rocksdb/table_properties.h"

// The C API leaves this type to its users, who have to define it like RocksDB's db/c.cc.
struct rocksdb_table_properties_collector_factory_t {
  std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> rep;
};

// The same as in compaction_trigger.rs.
struct TriggerCallbacks {
  void* (*create)(bool is_youngest);
  void (*add)(void* trigger, const char* key, size_t length, bool is_removal);
  bool (*is_due)(const void* trigger);
  void (*destroy)(void* trigger);
};

namespace {

constexpr const char* kName = "kvcluster.compaction_trigger";

class Collector final : public rocksdb::TablePropertiesCollector {
 public:
  Collector(TriggerCallbacks callbacks, bool is_youngest)
      : callbacks_(callbacks), trigger_(callbacks.create(is_youngest), callbacks.destroy) {}

  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& /*value*/, rocksdb::EntryType type,
                             rocksdb::SequenceNumber /*sequence*/, uint64_t /*file_size*/) override {
    callbacks_.add(trigger_.get(), key.data(), key.size(), type == rocksdb::kEntryDelete);
    return rocksdb::Status::OK();
  }

  bool NeedCompact() const override { return callbacks_.is_due(trigger_.get()); }

  rocksdb::Status Finish(rocksdb::UserCollectedProperties* /*properties*/) override { return rocksdb::Status::OK(); }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  const char* Name() const override { return kName; }

 private:
  TriggerCallbacks callbacks_;
  std::unique_ptr<void, void (*)(void*)> trigger_;
};

class Factory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  explicit Factory(TriggerCallbacks callbacks) : callbacks_(callbacks) {}

  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context context) override {
    return new Collector(callbacks_, context.level_at_creation == 0);
  }

  const char* Name() const override { return kName; }

 private:
  TriggerCallbacks callbacks_;
};

}  // namespace

extern "C" rocksdb_table_properties_collector_factory_t* compaction_trigger_factory(TriggerCallbacks callbacks) {
  return new rocksdb_table_properties_collector_factory_t{std::make_shared<Factory>(callbacks)};
}
