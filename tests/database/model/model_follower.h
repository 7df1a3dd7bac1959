// SPDX-License-Identifier: Apache-2.0
//
// Compares a change stream with the model's commits. A database may split a range delete or omit an
// empty one, so both sides describe it by the keys that it covers.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/model_write.h"
#include "firn/database.h"

namespace firn {

inline constexpr std::array<std::string_view, 3> kModelKeyspaces{"", "first", "second"};

class ModelFollower {
 public:
  // Follows the later writes to all keyspaces, which any handle streams.
  ModelFollower(ModelContext& model, const Database& database)
      : model_(model),
        database_(database),
        sequence_(database.TakeSnapshot().sequence()),
        watch_(database.Keyspace(kModelKeyspaces[1])
                   .value()
                   .ChangesSince(sequence_, {.wait = std::chrono::minutes(1)})
                   .value()) {}

  void NoteCommit(std::span<const ModelWrite> writes) {
    for (const ModelWrite& write : writes) {
      Describe(write.kind, write.slots, write.value + Describe(write.lifetime), expected_);
    }
    EndBatch(expected_);
  }

  void CatchUp() {
    Lines lines;
    while (const std::optional<Change> change = Next()) {
      if (change->sequence <= std::exchange(sequence_, change->sequence)) {
        model_.Complain("the sequence of changes did not increase");
        return;
      }
      CompareWithWatch(*change);
      Describe(change->entry, lines);
      if (change->ends_batch) {
        EndBatch(lines);
      }
    }
    const auto [got, want] = std::ranges::mismatch(lines, expected_);
    if (lines != expected_) {
      model_.Complain("changes: got " + (got == lines.end() ? "no more" : Printable(*got, 120)) +
                      ", expected " +
                      (want == expected_.end() ? "no more" : Printable(*want, 120)));
    }
    expected_.clear();
  }

 private:
  using Lines = std::vector<std::string>;

  // Sometimes resumes with a new stream, even inside a batch.
  std::optional<Change> Next() {
    if (!stream_ || model_.random.OneIn(200)) {
      Result<ChangeStream> opened = database_.ChangesSince(sequence_);
      if (!model_.Require(opened, "changes")) {
        return std::nullopt;
      }
      stream_ = *std::move(opened);
    }
    const auto change = stream_->Next();
    return model_.Require(change, "next change") ? *change : std::nullopt;
  }

  // A stream that waits gets the changes of one keyspace in another way, but must get the same.
  void CompareWithWatch(const Change& change) {
    const BatchEntry& entry = change.entry;
    if (entry.keyspace != kModelKeyspaces[1] || entry.upper == entry.key) {
      return;
    }
    const auto watched = watch_.Next();
    if (model_.Require(watched, "watched change") &&
        (!*watched || (*watched)->sequence != change.sequence ||
         (*watched)->entry.key != entry.key || (*watched)->entry.value != entry.value ||
         (*watched)->entry.upper != entry.upper || (*watched)->entry.expires != entry.expires ||
         (change.ends_batch && !(*watched)->ends_batch))) {
      model_.Complain("the watch differs at the change " + std::to_string(change.sequence));
    }
  }

  static void EndBatch(Lines& lines) {
    constexpr std::string_view kEnd = "the end of a batch";
    if (!lines.empty() && lines.back() != kEnd) {
      lines.emplace_back(kEnd);
    }
  }

  void Describe(const BatchEntry& entry, Lines& lines) const {
    const auto keyspace = static_cast<std::size_t>(
        std::ranges::find(kModelKeyspaces, entry.keyspace.value_or("")) - kModelKeyspaces.begin());
    const SlotRange slots =
        entry.kind == BatchEntry::Kind::kDeleteRange
            ? model_.SlotsIn(keyspace, entry.key, entry.upper)
            : model_.SlotsIn(keyspace, entry.key, std::string(entry.key) + '\0');
    const auto written = stream_->write_time();
    if (written.has_value() !=
        (entry.kind == BatchEntry::Kind::kAdd || entry.kind == BatchEntry::Kind::kAppend)) {
      model_.Complain("a change must have a write time exactly if it is a merge");
    }
    if (entry.expires && !written) {  // See ModelWrite::is_expired_put.
      return Describe(BatchEntry::Kind::kDelete, slots, "", lines);
    }
    std::optional<std::chrono::days> lifetime;
    if (entry.expires) {  // A cluster adds the uncertainty of its clock.
      lifetime = std::chrono::floor<std::chrono::days>(*entry.expires - *written);
    }
    Describe(entry.kind, slots, std::string(entry.value) + Describe(lifetime), lines);
  }

  static std::string Describe(std::optional<std::chrono::days> lifetime) {
    return lifetime ? " for " + std::to_string(lifetime->count()) + " days" : "";
  }

  void Describe(BatchEntry::Kind kind, SlotRange slots, std::string_view value,
                Lines& lines) const {
    for (std::size_t slot = slots.begin; slot < slots.end; ++slot) {
      if (model_.IsUsable(slot)) {
        lines.push_back("kind " + std::to_string(static_cast<int>(kind)) + " in slot " +
                        std::to_string(slot) + ": " + std::string(value));
      }
    }
  }

  ModelContext& model_;
  const Database& database_;
  std::uint64_t sequence_;
  ChangeStream watch_;
  std::optional<ChangeStream> stream_;
  Lines expected_;
};

}  // namespace firn
