// A memtable representation that leaves its work to callbacks. RocksDB's C API cannot define one.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "c_options.h"
#include "db/lookup_key.h"
#include "memory/arena.h"
#include "rocksdb/memtablerep.h"

// The same as in memtable/mod.rs.
enum class Move : uint8_t { kFirst, kLast, kSeek, kSeekForPrev, kNext, kPrev };

// The same as in memtable/mod.rs.
struct MemtableCallbacks {
  void* (*create_tree)();
  size_t (*insert)(const void* tree, const char* entry);
  void (*destroy_tree)(void* tree);
  void* (*create_cursor)(const void* tree);
  const char* (*move_cursor)(void* cursor, Move how, const char* key, size_t length);
  void (*destroy_cursor)(void* cursor);
};

namespace {

using rocksdb::MemTableRep;
using rocksdb::Slice;
using Owned = std::unique_ptr<void, void (*)(void*)>;

// Returns the internal key of an entry. RocksDB's own function is inline, so its library may lack it.
Slice KeyOf(const char* entry) {
  size_t length = 0;
  for (int shift = 0;; shift += 7) {
    const auto byte = static_cast<unsigned char>(*entry++);
    length |= static_cast<size_t>(byte & 0x7f) << shift;
    if (byte < 0x80) return {entry, length};
  }
}

class Cursor final : public MemTableRep::Iterator {
 public:
  Cursor(const MemtableCallbacks& callbacks, const void* tree)
      : callbacks_(callbacks), cursor_(callbacks.create_cursor(tree), callbacks.destroy_cursor) {}

  bool Valid() const override { return entry_ != nullptr; }
  const char* key() const override { return entry_; }
  void SeekToFirst() override { Go(Move::kFirst); }
  void SeekToLast() override { Go(Move::kLast); }
  void Next() override { Go(Move::kNext); }
  void Prev() override { Go(Move::kPrev); }
  void Seek(const Slice& key, const char* encoded) override { Go(Move::kSeek, Either(key, encoded)); }
  void SeekForPrev(const Slice& key, const char* encoded) override { Go(Move::kSeekForPrev, Either(key, encoded)); }

 private:
  // Callers that pass the key with its length in front may leave the other argument empty.
  static Slice Either(const Slice& key, const char* encoded) {
    return encoded == nullptr ? key : KeyOf(encoded);
  }

  void Go(Move how, const Slice& key = {}) { entry_ = callbacks_.move_cursor(cursor_.get(), how, key.data(), key.size()); }

  const MemtableCallbacks& callbacks_;
  Owned cursor_;
  const char* entry_ = nullptr;
};

class Tree final : public MemTableRep {
 public:
  Tree(MemtableCallbacks callbacks, rocksdb::Allocator* allocator)
      : MemTableRep(allocator), callbacks_(callbacks), tree_(callbacks.create_tree(), callbacks.destroy_tree) {}

  // The inherited method fills the arena backwards, which slows down scans and the copies into it.
  rocksdb::KeyHandle Allocate(size_t length, char** entry) override { return *entry = allocator_->AllocateAligned(length); }

  void Insert(rocksdb::KeyHandle entry) override {
    bytes_.store(callbacks_.insert(tree_.get(), static_cast<const char*>(entry)), std::memory_order_relaxed);
  }

  size_t ApproximateMemoryUsage() override { return bytes_.load(std::memory_order_relaxed); }

  bool Contains(const char* encoded) const override {
    const Slice wanted = KeyOf(encoded);
    Cursor cursor(callbacks_, tree_.get());
    cursor.Seek(wanted, nullptr);
    return cursor.Valid() && KeyOf(cursor.key()) == wanted;
  }

  // The inherited method leaks its iterator.
  void Get(const rocksdb::LookupKey& key, void* state, bool (*wants_more)(void*, const char*)) override {
    Cursor cursor(callbacks_, tree_.get());
    for (cursor.Seek(key.internal_key(), nullptr); cursor.Valid() && wants_more(state, cursor.key()); cursor.Next()) {
    }
  }

  Iterator* GetIterator(rocksdb::Arena* arena) override {
    if (arena == nullptr) return new Cursor(callbacks_, tree_.get());
    return new (arena->AllocateAligned(sizeof(Cursor))) Cursor(callbacks_, tree_.get());
  }

 private:
  MemtableCallbacks callbacks_;
  Owned tree_;
  std::atomic<size_t> bytes_ = 0;
};

class Factory final : public rocksdb::MemTableRepFactory {
 public:
  explicit Factory(MemtableCallbacks callbacks) : callbacks_(callbacks) {}

  using MemTableRepFactory::CreateMemTableRep;
  MemTableRep* CreateMemTableRep(const MemTableRep::KeyComparator& /*order*/, rocksdb::Allocator* allocator,
                                 const rocksdb::SliceTransform* /*prefixes*/, rocksdb::Logger* /*logger*/) override {
    return new Tree(callbacks_, allocator);
  }

  const char* Name() const override { return "kvcluster.memtable"; }

 private:
  MemtableCallbacks callbacks_;
};

}  // namespace

extern "C" void memtable_install(rocksdb_options_t* options, MemtableCallbacks callbacks) {
  options->rep.memtable_factory = std::make_shared<Factory>(callbacks);
}
