// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/separated_values.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "base/check.h"
#include "base/read_context.h"
#include "db/compaction/transient_error.h"
#include "db/compaction/value_sampler.h"
#include "db/version/local_read_scope.h"
#include "format/blob_reference.h"
#include "format/value_source.h"

namespace firn {

namespace {

// A blob file below this fraction of a table is small. Combining several at a time keeps the number
// of rewrites logarithmic.
constexpr std::uint64_t kSmallBlobFileShare = 64;
constexpr std::size_t kBlobFilesCombinedMin = 8;

// Streams a separated value without filling the cache, and stores the first error in `failure`.
class SeparatedValue final : public ValueSource {
 public:
  SeparatedValue(const BlobSet& blobs, const BlobReference& reference,
                 std::optional<Error>& failure)
      : blobs_(blobs), reference_(reference), failure_(failure) {}

  Result<void> Read(std::span<char> out) override {
    while (!out.empty()) {
      ReadContext read_context;
      read_context.SetFillCache(false);
      read_context.SetOrder(ReadContext::Order::kForward);
      const Result<std::string_view> chunk = blobs_.LoadChunk(
          reference_, static_cast<std::uint32_t>(offset_ / kBlobChunkBytes), read_context);
      if (!chunk) {
        failure_ = chunk.error();
        return chunk.error();
      }
      const std::size_t copied = chunk->copy(out.data(), out.size(), offset_ % kBlobChunkBytes);
      offset_ += copied;
      out = out.subspan(copied);
    }
    return {};
  }

 private:
  const BlobSet& blobs_;
  const BlobReference reference_;
  std::optional<Error>& failure_;
  std::size_t offset_ = 0;
};

using ReferencedBytes = std::map<BlobFileId, std::uint64_t>;

int GenerationOf(const BlobFile& blob) { return blob.file->meta().name.birth_level; }

// A job that must not download leaves the values of a cold file where they are.
bool IsOutOfReach(const BlobFile* blob) {
  return LocalReadScope::is_active() && blob != nullptr && blob->file->place() == TablePlace::kCold;
}

// Estimates how many blob files of at least this generation an output would reference. Runs that
// overlap add their files, and so do small tables that end up in one output.
std::size_t FilesPerOutput(const std::vector<TableList>& runs, const BlobSet& blobs, int generation,
                           std::uint64_t table_bytes) {
  const auto stays = [generation](const BlobFile& blob) {
    return GenerationOf(blob) >= generation;
  };
  std::size_t overlapping = 0;
  std::uint64_t weight = 0;
  for (const TableList& run : runs) {
    std::ptrdiff_t most = 0;
    for (const auto& table : run) {
      weight += table->meta().weight();
      most = std::max(
          most, std::ranges::count_if(table->meta().properties.blob_uses, [&](const BlobUse& use) {
            return stays(*blobs.Find(use.file));
          }));
    }
    overlapping += static_cast<std::size_t>(most);
  }
  const auto all = static_cast<std::size_t>(std::ranges::count_if(blobs.files(), stays));
  return std::min(all, std::max<std::size_t>(overlapping, all / (weight / table_bytes + 1)));
}

// Returns how many of the youngest generations to relocate. Goes well below the limit, or the next
// compaction would relocate a few files again.
int CrowdedGenerations(const std::vector<TableList>& runs, const BlobSet& blobs,
                       std::uint64_t table_bytes) {
  int generations = 0;
  while (FilesPerOutput(runs, blobs, generations, table_bytes) >
         (generations == 0 ? kBlobFilesPerTableMax : kBlobFilesPerTableMax * 3 / 4)) {
    ++generations;
  }
  return generations;
}

}  // namespace

SeparatedValues::SeparatedValues(const std::vector<TableList>& runs, const BlobSet& blobs,
                                 const Limits& limits)
    : block_bytes_(limits.block_bytes) {
  returns_->bytes_left = static_cast<std::int64_t>(limits.returned_bytes_max);
  ReferencedBytes referenced;
  for (const TableList& run : runs) {
    for (const auto& table : run) {
      for (const BlobUse& use : table->meta().properties.blob_uses) {
        referenced[use.file] += use.bytes;
      }
    }
  }
  std::vector<BlobFileId> ids;
  ids.reserve(referenced.size());
  for (const auto& [id, bytes] : referenced) {
    ids.push_back(id);
  }
  blobs_ = blobs.Only(ids);

  const int crowded = CrowdedGenerations(runs, blobs_, limits.table_bytes);
  std::uint64_t bytes = 0;
  for (int generation = 0; generation < kLevelCount; ++generation) {
    std::vector<BlobFileId> chosen;
    std::uint64_t chosen_bytes = 0;
    bool is_whole = true;
    for (const BlobFile& blob : blobs_.files()) {
      const bool is_small = blob.file->meta().bytes() < limits.table_bytes / kSmallBlobFileShare;
      if (GenerationOf(blob) == generation && (generation < crowded || is_small)) {
        const std::uint64_t more = blob.StoredBytes(referenced[blob.id]);
        if (bytes + chosen_bytes + more < limits.relocated_bytes_max && !IsOutOfReach(&blob)) {
          chosen.push_back(blob.id);
          chosen_bytes += more;
        } else {
          is_whole = false;
        }
      }
    }
    if (chosen.size() >= kBlobFilesCombinedMin || (generation < crowded && is_whole)) {
      bytes += chosen_bytes;
      relocated_.insert(chosen.begin(), chosen.end());
      generation_ = std::min(generation + 1, kLevelCount - 1);
    }
  }
}

Result<bool> SeparatedValues::Load(const Entry& reference, std::string& value) {
  const std::optional<BlobReference> parsed = ParseBlobReference(reference.kind, reference.value);
  if (!parsed || IsOutOfReach(blobs_.Find(parsed->file))) {
    return false;
  }
  std::optional<Error> failure;
  value.resize(parsed->bytes);
  if (!SeparatedValue(blobs_, *parsed, failure).Read(value)) {
    const BlobFile* const blob = blobs_.Find(parsed->file);
    return blob != nullptr && IsTransient(*failure, *blob->file) ? Result<bool>(*failure) : false;
  }
  bytes_read_ += blobs_.Find(parsed->file)->StoredBytes(parsed->bytes);
  return true;
}

bool SeparatedValues::TakesBack(TableOutput& output, std::string_view key,
                                const BlobReference& value) {
  if (!output.KeepsInline(key, value.bytes) || !MayReturnToTable(value, blobs_, block_bytes_)) {
    return false;
  }
  // The size is an estimate, and falls by much only when the next output begins.
  const std::uint64_t written = output.written_bytes();
  charged_bytes_ = written < charged_bytes_ / 2 ? 0 : charged_bytes_;
  const auto bytes = static_cast<std::int64_t>(written - std::exchange(charged_bytes_, written));
  if (returns_->bytes_left.fetch_sub(bytes) <= bytes) {
    if (returns_->has_any) {  // Otherwise another job would get no further (I-C12).
      output.NoteIncomplete();
    }
    return false;
  }
  return true;
}

Result<void> SeparatedValues::AddTo(TableOutput& output, const Entry& reference) {
  const std::optional<BlobReference> parsed = ParseBlobReference(reference.kind, reference.value);
  const bool is_relocated = parsed && relocated_.contains(parsed->file);
  if (!is_relocated && (!parsed || !TakesBack(output, reference.key, *parsed))) {
    return output.Add(reference);
  }
  Entry loaded{.key = reference.key,
               .sequence = reference.sequence,
               .kind = LoadedKind(reference.kind),
               .value = {}};
  if (parsed->bytes < kLargeValueBytes) {
    FIRN_TRY_ASSIGN(const bool is_readable, Load(reference, value_));
    loaded.value = value_;
    const bool returns = !is_relocated && is_readable && !LooksRandom(value_);
    if (returns) {
      returns_->has_any = true;
    }
    return output.Add(returns || (is_readable && is_relocated) ? loaded : reference);
  }
  std::optional<Error> failure;
  SeparatedValue value(blobs_, *parsed, failure);
  bytes_read_ += blobs_.Find(parsed->file)->StoredBytes(parsed->bytes);
  const Result<void> added = output.AddSeparated(loaded, parsed->bytes, value);
  return failure && !IsTransient(*failure, *blobs_.Find(parsed->file)->file) ? output.Add(reference)
                                                                             : added;
}

}  // namespace firn
