// SPDX-License-Identifier: Apache-2.0
#include "db/follow/directory_source.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/directory/directory.h"
#include "db/directory/directory_lock.h"
#include "db/follow/pinned_files.h"
#include "db/version/manifest.h"
#include "db/version/superblock.h"
#include "db/version/sync_mark.h"
#include "env/directory_watch.h"
#include "env/posix_file_system.h"

namespace firn {
namespace {

class DirectorySource final : public FollowSource {
 public:
  DirectorySource(std::shared_ptr<FileSystem> files, std::string directory,
                  ColdTableFinder find_cold)
      : files_(std::move(files)),
        directory_(std::move(directory)),
        find_cold_(std::move(find_cold)) {}

  std::shared_ptr<FileSystem> table_files() override { return tables_; }

  Result<void> Refresh() override {
    tail_.Refresh();
    auto named = files_->OpenReadable(JoinPath(directory_, kSuperFileName));
    if (!named) {
      return named.error().code == ErrorCode::kNotFound ? NoDatabase() : std::move(named).error();
    }
    if (super_ == nullptr) {
      super_ = *std::move(named);
      ReadLastKnownWrite({});
      return {};
    }
    FIRN_TRY_ASSIGN(const std::string before, ReadSlots(*super_));
    FIRN_TRY_ASSIGN(std::string by_name, ReadSlots(**named, kSyncMarkBytesMax));
    FIRN_TRY_ASSIGN(const std::string after, ReadSlots(*super_));
    if (before == after && !by_name.starts_with(before)) {
      is_replaced_ = true;
    }
    if (by_name != last_known_from_) {
      ReadLastKnownWrite(std::move(by_name));
    }
    return CheckSameHistory();
  }

  Result<std::shared_ptr<const VersionEdit>> ReadTree() override {
    FIRN_TRY(CheckSameHistory());
    FIRN_TRY_ASSIGN(std::string slots, ReadSlots(*super_));
    while (tree_ == nullptr || slots != slots_) {
      const Result<void> read = ReadManifestOfSuper();
      if (read) {
        slots_ = slots;
        continue;
      }
      // The writer may have replaced the manifest meanwhile.
      FIRN_TRY_ASSIGN(std::string now, ReadSlots(*super_));
      if (now == slots) {
        return read.error();
      }
      slots = std::move(now);
    }
    return tree_;
  }

  TimeRecord time() const override { return time_; }

  Result<TailChunk> ReadLog(SequenceNumber sequence) override {
    if (sequence < tree_->last_sequence.value_or(SequenceNumber{})) {
      return TailChunk{.records = {}, .is_last = true};
    }
    if (sequence < last_record_) {
      tail_.Rewind();
      last_record_ = {};
    }
    for (;;) {
      FIRN_TRY_ASSIGN(TailChunk chunk, tail_.Read());
      last_record_ = chunk.records.empty() ? last_record_ : chunk.records.back().first;
      std::erase_if(chunk.records,
                    [sequence](const TailRecord& record) { return record.first <= sequence; });
      if (!chunk.records.empty()) {
        // Only an empty chunk shows where the log ends.
        chunk.is_last = chunk.is_last && last_known_.sequence <= chunk.records.back().first;
        return chunk;
      }
      if (chunk.is_last) {
        FIRN_TRY(CheckEndOfLog(sequence));
        return chunk;
      }
    }
  }

  Result<std::shared_ptr<const void>> Pin(const TableName& name) override {
    auto pin = tables_->Pin(JoinPath(directory_, Describe(name)));
    if (pin || pin.error().code != ErrorCode::kNotFound) {
      return pin;
    }
    FIRN_TRY_ASSIGN(const bool is_cold, find_cold_ ? find_cold_(name) : Result<bool>(false));
    if (is_cold) {
      return std::shared_ptr<const void>();
    }
    // If the file is lost, only the reads that need it fail.
    FIRN_TRY_ASSIGN(const std::string slots, ReadSlots(*super_));
    const std::shared_ptr<const VersionEdit> before = tree_;
    if (slots != slots_) {
      FIRN_TRY(ReadTree());
    }
    if (tree_ != before) {
      return pin;
    }
    FIRN_TRY_ASSIGN(const DirectoryListing listing, ListDirectory(*files_, directory_));
    if (listing.has_archive && !find_cold_) {
      return Error{ErrorCode::kInvalidArgument,
                   JoinPath(directory_, Describe(name)) +
                       ": not on this disk: if the writer has a local limit, follow its archive"};
    }
    return std::shared_ptr<const void>();
  }

  std::shared_ptr<DirectoryWatch> WatchIfAtRest() override {
    if (files_ != PosixFileSystem() ||
        (!tail_.is_at_rest() && IsBeingWritten(*files_, directory_).value_or(true))) {
      return nullptr;
    }
    if (watch_ == nullptr) {
      watch_ = DirectoryWatch::Create(directory_);
    }
    return watch_;
  }

 private:
  static constexpr std::size_t kSyncMarkBytesMax = 128;  // The mark follows the slots.

  static Result<std::string> ReadSlots(const ReadableFile& super, std::size_t further_bytes = 0) {
    std::string slots((2 * kSlotBytes) + further_bytes, '\0');
    FIRN_TRY(super.Read(0, slots));
    return slots;
  }

  Error NoDatabase() const { return {ErrorCode::kNotFound, directory_ + ": no database found"}; }

  Result<void> CheckSameHistory() const {
    if (is_replaced_) {
      return Error{ErrorCode::kNotFound,
                   directory_ + ": replaced by another database or a copy: open a new reader"};
    }
    return tail_.lost_records() ? *tail_.lost_records() : Result<void>();
  }

  // Takes the evidence that a writer's open takes (I-E30). If SUPER cannot be read, ReadTree fails.
  void ReadLastKnownWrite(std::string super_bytes) {
    const Result<SuperSlot> super = Superblock::Read(*files_, directory_);
    if (!super) {
      return;
    }
    last_known_from_ = std::move(super_bytes);
    last_known_ = ReadSyncMark(*files_, directory_);
    const std::optional<CleanEnd>& end = super->clean_end;
    // An open that fails to catch up with its archive still closes the log.
    if (end && (last_known_.sequence <= end->last_sequence ||
                !ListDirectory(*files_, directory_).value_or(DirectoryListing{}).has_archive)) {
      last_known_ = {.segment = end->segment, .sequence = end->last_sequence};
    }
  }

  Result<void> CheckEndOfLog(SequenceNumber end) const {
    const Result<void> complete = CheckSyncMark(*files_, directory_, last_known_, end);
    if (complete) {
      return {};
    }
    return Error{ErrorCode::kCorruption,
                 complete.error().context +
                     "; if the writer still runs, make it flush, and otherwise run 'firn repair " +
                     directory_ + " --to NEW' to salvage the readable data"};
  }

  // Takes only the edits that SUPER counts. Later ones may be unsynced, or be a bulk load that the
  // writer is about to roll back.
  Result<void> ReadManifestOfSuper() {
    const Result<SuperSlot> super = Superblock::Read(*files_, directory_);
    if (!super) {
      return tree_ == nullptr && IsBeingCreated() ? NoDatabase() : super.error();
    }
    time_ = super->TimeToContinue();
    const ManifestPosition durable = super->durable;
    if (durable <= position_) {  // An older slot stands in while the newer one is being written.
      return {};
    }
    const bool is_same = durable.manifest == position_.manifest;
    const ManifestPrefix known =
        is_same ? ManifestPrefix{position_.edit, manifest_bytes_} : ManifestPrefix{};
    FIRN_TRY_ASSIGN(ManifestContent content, ReadDurableEdits(*files_, directory_, durable, known));
    if (is_same) {
      content.edits.insert(content.edits.begin(), *tree_);
    }
    Result<VersionEdit> tree = Combine(std::move(content.edits));
    if (!tree) {
      return Error{tree.error().code, JoinPath(directory_, ManifestFileName(durable.manifest)) +
                                          ": " + tree.error().context};
    }
    tree_ = std::make_shared<const VersionEdit>(*std::move(tree));
    position_ = durable;
    manifest_bytes_ = content.valid_bytes;
    tail_.SetMinLive(tree_->min_wal.value_or(WalNumber{}));
    return {};
  }

  // The first slot is durable before any table or log exists.
  bool IsBeingCreated() const {
    const Result<DirectoryListing> listing = ListDirectory(*files_, directory_);
    return listing && listing->tables.empty() && listing->segments.empty();
  }

  const std::shared_ptr<FileSystem> files_;
  const std::string directory_;
  const ColdTableFinder find_cold_;
  const std::shared_ptr<PinnedFiles> tables_ = std::make_shared<PinnedFiles>(files_);

  std::unique_ptr<ReadableFile> super_;
  std::string slots_;  // tree_ is at least as new as these.
  bool is_replaced_ = false;
  ManifestPosition position_;
  std::uint64_t manifest_bytes_ = 0;  // Up to position_.
  std::shared_ptr<const VersionEdit> tree_;
  TimeRecord time_;

  LogTail tail_{*files_, directory_};
  SequenceNumber last_record_;   // The first sequence of the last record that tail_ returned.
  SyncMark last_known_;          // A write that had been synced at the last Refresh.
  std::string last_known_from_;  // While SUPER has these bytes, last_known_ stays the same.
  std::shared_ptr<DirectoryWatch> watch_;
};

}  // namespace

std::unique_ptr<FollowSource> MakeDirectorySource(std::shared_ptr<FileSystem> files,
                                                  std::string directory,
                                                  ColdTableFinder find_cold) {
  return std::make_unique<DirectorySource>(std::move(files), std::move(directory),
                                           std::move(find_cold));
}

}  // namespace firn
