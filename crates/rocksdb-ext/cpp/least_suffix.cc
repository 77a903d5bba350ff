// Records the least suffix in each new table.

#include "least_suffix.h"

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "c_options.h"
#include "rocksdb/slice_transform.h"
#include "rocksdb/table_properties.h"

namespace {

using Prefixes = std::shared_ptr<const rocksdb::SliceTransform>;

class Collector final : public rocksdb::TablePropertiesCollector {
 public:
  explicit Collector(Prefixes prefixes) : prefixes_(std::move(prefixes)) {}

  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& /*value*/, rocksdb::EntryType /*type*/,
                             rocksdb::SequenceNumber /*sequence*/, uint64_t /*file_size*/) override {
    if (!prefixes_->InDomain(key)) return rocksdb::Status::OK();
    const auto suffix = key.ToStringView().substr(prefixes_->Transform(key).size());
    if (!suffix.empty() && (least_.empty() || suffix < least_)) least_ = suffix;
    return rocksdb::Status::OK();
  }

  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    properties->emplace(kLeastSuffix, least_);
    return rocksdb::Status::OK();
  }

  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  const char* Name() const override { return kLeastSuffix; }

 private:
  Prefixes prefixes_;
  std::string least_;
};

class Factory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  explicit Factory(Prefixes prefixes) : prefixes_(std::move(prefixes)) {}

  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context /*context*/) override {
    return new Collector(prefixes_);
  }

  const char* Name() const override { return kLeastSuffix; }

 private:
  Prefixes prefixes_;
};

}  // namespace

extern "C" void point_lookup_install(rocksdb_options_t* options) {
  options->rep.table_properties_collector_factories.push_back(std::make_shared<Factory>(options->rep.prefix_extractor));
}
