// Searches memtables and tables one by one, like RocksDB's Get. Its public API can only do that for a whole key.
//
// They are searched from the youngest to the oldest, so the first entry with a given key is the valid one. That order
// says nothing about different keys: a compaction may move a new version down, and leave an older one behind.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "db/column_family.h"
#include "db/db_impl/db_impl.h"
#include "db/lookup_key.h"
#include "db/range_del_aggregator.h"
#include "db/version_set.h"
#include "least_suffix.h"
#include "memory/arena.h"
#include "table/block_based/block_based_table_reader.h"
#include "util/autovector.h"

// The C API leaves this type to its users, who have to define it like RocksDB's db/c.cc.
struct rocksdb_t {
  rocksdb::DB* rep;
};

// The same as in point_lookup/mod.rs.
using Found = void (*)(void* state, const char* key, size_t key_length, const char* value, size_t value_length);

// The same as in point_lookup/mutant.rs.
enum class Mutant : uint8_t {
  kStopsAtFirstTable,
  kOneTablePerLevel,
  kOlderEntryWins,
  kSnapshotIgnored,
  kRemovalHidesAll,
  kRemovedEntryStays,
  kSpanRemovedInMemtable,
  kSpanRemovedInFullMemtable,
  kSpanRemovedInTable,
  kForeignFilterTrusted,
  kMissingSuffixTrusted,
  kSkippedTableStaysClosed,
};

extern "C" bool point_lookup_planted(Mutant mutant);

namespace {

using rocksdb::BlockBasedTable;
using rocksdb::ExtractUserKey;
using rocksdb::FdWithKeyRange;
using rocksdb::Slice;
using Iterator = rocksdb::ScopedArenaPtr<rocksdb::InternalIterator>;

bool Planted([[maybe_unused]] Mutant mutant) {
#ifdef MUTANT
  return point_lookup_planted(mutant);
#else
  return false;
#endif
}

// Keeps the current memtables and files of a database alive.
class Pinned {
 public:
  explicit Pinned(rocksdb::DB* db)
      : db_(static_cast<rocksdb::DBImpl*>(db->GetRootDB())),
        state_(static_cast<rocksdb::ColumnFamilyHandleImpl*>(db_->DefaultColumnFamily())
                   ->cfd()
                   ->GetReferencedSuperVersion(db_)) {}
  Pinned(const Pinned&) = delete;
  Pinned& operator=(const Pinned&) = delete;
  // Unlike CleanupSuperVersion, this also has the files deleted that a compaction has replaced meanwhile.
  ~Pinned() { db_->CleanupIteratorSuperVersion(state_, /*background_purge=*/true); }

  const rocksdb::SuperVersion& operator*() const { return *state_; }

 private:
  rocksdb::DBImpl* db_;
  rocksdb::SuperVersion* state_;
};

// A memtable or table that may have the key.
struct Source {
  // Null unless the source has been searched.
  Iterator entries;
  // A table that is only searched if the best entry is a removal.
  BlockBasedTable* skipped = nullptr;
};

// The methods that search return false if the lookup has to be left to an iterator.
class Lookup {
 public:
  Lookup(const rocksdb::SuperVersion& state, const Slice& key, rocksdb::SequenceNumber snapshot)
      : state_(state),
        prefixes_(state.mutable_cf_options.prefix_extractor.get()),
        key_(key),
        prefix_(prefixes_->Transform(key)),
        snapshot_(Planted(Mutant::kSnapshotIgnored) ? rocksdb::kMaxSequenceNumber : snapshot),
        target_(key, snapshot_),
        removed_spans_(&state.cfd->internal_comparator(), snapshot_) {}

  bool Run(Found found, void* state) {
    if (!SearchMemtables() || (!HasValue() && !SearchLevels())) return false;
    if (best_ != nullptr && !HasValue()) {
      if (Planted(Mutant::kRemovalHidesAll)) return true;
      // What follows a removal may be in a table that was skipped.
      if (!Planted(Mutant::kSkippedTableStaysClosed)) OpenSkipped();
      if (!PassRemovals()) return false;
    }
    return best_ == nullptr || (!MayBeInRemovedSpan() && Report(found, state));
  }

 private:
  bool HasValue() const {
    if (best_ == nullptr) return false;
    const rocksdb::ValueType type = rocksdb::ExtractValueType(best_->key());
    return type == rocksdb::kTypeValue || type == rocksdb::kTypeBlobIndex;
  }

  bool Report(Found found, void* state) const {
    const Slice key = best_->user_key();
    Slice value = best_->value();
    rocksdb::PinnableSlice large;
    if (rocksdb::ExtractValueType(best_->key()) == rocksdb::kTypeBlobIndex) {
      if (!state_.current->GetBlob(options_, key, value, nullptr, &large, nullptr).ok()) return false;
      value = Slice(large.data(), large.size());
    }
    found(state, key.data(), key.size(), value.data(), value.size());
    return true;
  }

  void OpenSkipped() {
    for (auto& [entries, skipped] : sources_) {
      BlockBasedTable* table = std::exchange(skipped, nullptr);
      if (table == nullptr || !MayHavePrefix(*table)) continue;
      entries = Open(*table);
      entries->Seek(target_.internal_key());
    }
  }

  bool PassRemovals() {
    std::string removed;
    while (best_ != nullptr && !HasValue()) {
      const rocksdb::ValueType type = rocksdb::ExtractValueType(best_->key());
      if (type != rocksdb::kTypeDeletion && type != rocksdb::kTypeSingleDeletion) return false;
      removed = best_->user_key().ToStringView();
      const auto* remover = std::exchange(best_, nullptr);
      for (const auto& [entries, skipped] : sources_) {
        if (entries == nullptr) continue;
        if (entries.get() == remover || !Planted(Mutant::kRemovedEntryStays)) {
          while (entries->Valid() && entries->user_key() == removed) entries->Next();
        }
        if (!Consider(*entries)) return false;
      }
    }
    return true;
  }

  bool SearchMemtables() {
    if (state_.mem->NumRangeDeletion() > 0 && !Planted(Mutant::kSpanRemovedInMemtable)) {
      NoteRemoved(state_.mem->NewRangeTombstoneIterator(options_, snapshot_, /*immutable_memtable=*/false));
    }
    if (!Search(Iterator(state_.mem->NewIterator(options_, nullptr, &arena_, prefixes_, false)))) return false;
    if (state_.imm->NumNotFlushed() == 0) return true;

    if (!Planted(Mutant::kSpanRemovedInFullMemtable) &&
        !state_.imm->AddRangeTombstoneIterators(options_, &arena_, &removed_spans_).ok()) {
      return false;
    }
    std::vector<rocksdb::InternalIterator*> unowned;
    state_.imm->AddIterators(options_, nullptr, prefixes_, &unowned, &arena_);
    std::vector<Iterator> full(unowned.begin(), unowned.end());
    return std::ranges::all_of(full, [this](Iterator& memtable) { return Search(std::move(memtable)); });
  }

  bool SearchLevels() {
    const rocksdb::VersionStorageInfo& levels = *state_.current->storage_info();
    for (int level = 0; level < levels.num_non_empty_levels(); ++level) {
      const auto& [count, first] = levels.LevelFilesBrief(level);
      const std::span<const FdWithKeyRange> files(first, count);
      // The tables of the youngest level overlap.
      const size_t run = level == 0 ? 1 : count;
      for (size_t at = 0; at < count; at += run) {
        if (!SearchRun(files.subspan(at, run))) return false;
      }
    }
    return true;
  }

  // Searches tables that are in the order of their keys.
  bool SearchRun(std::span<const FdWithKeyRange> files) {
    const auto ends_before = [this](const auto& file) { return ExtractUserKey(file.largest_key).compare(key_) < 0; };
    for (auto file = std::ranges::partition_point(files, ends_before); file != files.end(); ++file) {
      const Slice first = ExtractUserKey(file->smallest_key);
      if (first.compare(key_) > 0 && !first.starts_with(prefix_)) break;
      // A table may not be open if the number of open files is limited.
      auto* table = static_cast<BlockBasedTable*>(file->fd.pinned_reader.Get());
      if (table == nullptr || !SearchTable(*table)) return false;
      if (!ExtractUserKey(file->largest_key).starts_with(prefix_) || Planted(Mutant::kOneTablePerLevel)) break;
    }
    return true;
  }

  bool SearchTable(BlockBasedTable& table) {
    const BlockBasedTable::Rep& rep = *table.get_rep();
    if (rep.fragmented_range_dels != nullptr && !Planted(Mutant::kSpanRemovedInTable)) {
      NoteRemoved(table.NewRangeTombstoneIterator(snapshot_, nullptr));
    }
    // A table from before this prefix extractor has other filters and suffixes.
    if (rep.table_prefix_extractor.get() == prefixes_ || Planted(Mutant::kForeignFilterTrusted)) {
      if (IsSuperseded(*rep.table_properties)) {
        sources_.emplace_back(nullptr, &table);
        return true;
      }
      if (!MayHavePrefix(table)) return true;
    }
    return Search(Open(table));
  }

  Iterator Open(BlockBasedTable& table) {
    return Iterator(table.NewIterator(options_, prefixes_, &arena_, /*skip_filters=*/true, kCaller));
  }

  // Returns whether a table is known to have no entry before the best one.
  bool IsSuperseded(const rocksdb::TableProperties& table) const {
    if (best_ == nullptr) return false;
    if (Planted(Mutant::kStopsAtFirstTable)) return true;
    static const std::string name = kLeastSuffix;
    const auto least = table.user_collected_properties.find(name);
    if (least == table.user_collected_properties.end()) return Planted(Mutant::kMissingSuffixTrusted);
    return best_->user_key().ToStringView().substr(prefix_.size()) <= least->second;
  }

  bool MayHavePrefix(const BlockBasedTable& table) const {
    rocksdb::BlockCacheLookupContext context(kCaller);
    bool was_filtered = false;
    return table.PrefixRangeMayMatch(target_.internal_key(), options_, prefixes_, /*need_upper_bound_check=*/false,
                                     &context, &was_filtered);
  }

  bool Search(Iterator entries) {
    entries->Seek(target_.internal_key());
    sources_.emplace_back(std::move(entries));
    return Consider(*sources_.back().entries);
  }

  // Moves on to an entry that the snapshot shows, and notes if that is the best one so far.
  bool Consider(rocksdb::InternalIterator& entries) {
    for (; entries.Valid() && entries.user_key().starts_with(prefix_); entries.Next()) {
      if (rocksdb::GetInternalKeySeqno(entries.key()) > snapshot_) continue;
      const int order = best_ == nullptr ? -1 : entries.user_key().compare(best_->user_key());
      if (order < 0 || (order == 0 && Planted(Mutant::kOlderEntryWins))) best_ = &entries;
      break;
    }
    return entries.status().ok();
  }

  // Takes over the iterator, which may be null.
  void NoteRemoved(rocksdb::FragmentedRangeTombstoneIterator* spans) {
    removed_spans_.AddTombstones(std::unique_ptr<rocksdb::FragmentedRangeTombstoneIterator>(spans));
  }

  // Can be true of a live entry: spans are not cut to their tables, and those of full memtables ignore the snapshot.
  bool MayBeInRemovedSpan() {
    return removed_spans_.ShouldDelete(best_->key(), rocksdb::RangeDelPositioningMode::kForwardTraversal);
  }

  static constexpr auto kCaller = rocksdb::TableReaderCaller::kUserIterator;

  const rocksdb::SuperVersion& state_;
  const rocksdb::SliceTransform* prefixes_;
  Slice key_;
  Slice prefix_;
  rocksdb::SequenceNumber snapshot_;
  rocksdb::LookupKey target_;
  // Collected from every memtable and table on the way, including skipped tables.
  rocksdb::ReadRangeDelAggregator removed_spans_;
  // By default, reads verify checksums and fill the cache.
  rocksdb::ReadOptions options_;
  // Has the memory of the iterators, so it must outlive them.
  rocksdb::Arena arena_;
  // From the youngest to the oldest.
  rocksdb::autovector<Source> sources_;
  // The first of them that is at the least key.
  rocksdb::InternalIterator* best_ = nullptr;
};

}  // namespace

extern "C" bool point_lookup_seek(const rocksdb_t* db, uint64_t snapshot, const char* key, size_t length, Found found,
                                  void* state) {
  const Pinned pinned(db->rep);
  const rocksdb::MutableCFOptions& options = (*pinned).mutable_cf_options;
  const Slice target(key, length);
  const bool is_supported = std::string_view(options.table_factory->Name()) == rocksdb::TableFactory::kBlockBasedTableName() &&
                            options.prefix_extractor != nullptr && options.prefix_extractor->InDomain(target);
  return is_supported && Lookup(*pinned, target, snapshot).Run(found, state);
}
