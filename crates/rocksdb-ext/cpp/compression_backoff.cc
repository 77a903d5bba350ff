// Wraps RocksDB's built-in compressors. Its C API cannot do that.

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

#include "c_options.h"
#include "rocksdb/advanced_compression.h"

namespace {

constexpr const char* kName = "kvcluster.compression_backoff";
// The backoff begins after this many failures in a row. With fewer, mixed data would take noticeably more space.
constexpr size_t kFailures = 64;
// From then on, one block in this many is tried.
constexpr size_t kPeriod = 8;

// Serves one table, including its index. It must not be used with a dictionary, which would need a specialised clone.
class Compressor final : public rocksdb::CompressorWrapper {
 public:
  using CompressorWrapper::CompressorWrapper;

  rocksdb::Status CompressBlock(rocksdb::Slice block, char* output, size_t* output_size, rocksdb::CompressionType* type,
                                ManagedWorkingArea* area) override {
    const size_t before = uncompressed_++;
    if (before >= kFailures && before % kPeriod != 0) {
      *type = rocksdb::kNoCompression;
      *output_size = 0;
      return rocksdb::Status::OK();
    }
    rocksdb::Status status = wrapped_->CompressBlock(block, output, output_size, type, area);
    if (status.ok() && *type != rocksdb::kNoCompression) uncompressed_ = 0;
    return status;
  }

  std::unique_ptr<rocksdb::Compressor> Clone() const override { return std::make_unique<Compressor>(wrapped_->Clone()); }
  const char* Name() const override { return kName; }

 private:
  // The blocks since the last one that was compressed.
  std::atomic<size_t> uncompressed_ = 0;
};

class Manager final : public rocksdb::CompressionManagerWrapper {
 public:
  Manager() : CompressionManagerWrapper(rocksdb::GetBuiltinV2CompressionManager()) {}

  std::unique_ptr<rocksdb::Compressor> GetCompressorForSST(const rocksdb::FilterBuildingContext& context,
                                                           const rocksdb::CompressionOptions& options,
                                                           rocksdb::CompressionType type) override {
    auto builtin = wrapped_->GetCompressorForSST(context, options, type);
    // There is none in a level without compression.
    return builtin ? std::make_unique<Compressor>(std::move(builtin)) : nullptr;
  }

  const char* Name() const override { return kName; }
};

}  // namespace

extern "C" void compression_backoff_install(rocksdb_options_t* options) {
  options->rep.compression_manager = std::make_shared<Manager>();
}
