// SPDX-License-Identifier: Apache-2.0
//
// A Raft node whose disk, state machine and outbox are in memory, driven step by step.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "raft/raft.h"

namespace firn {

class TestNode final : public RaftStorage, public RaftHost {
 public:
  TestNode(const RaftConfig& settings, const StateSnapshot& initial, Term term)
      : config(settings), hard{.term = term, .commit = initial.index}, flushed(initial) {
    Restart();
  }

  // Loses the unfinished writes and all that was applied since the last compaction.
  void Restart() {
    writes.clear();
    machine = flushed;
    hard.commit = std::max(hard.commit, flushed.index);
    ++config.seed;
    raft =
        Raft::Start(config, {hard, flushed.index, flushed.membership, loss}, *this, *this).value();
  }

  void Step(const std::string& bytes) const { raft->Step(DecodeRaftMessage(bytes).value()); }

  LogWrite& BeginWrite() { return *writes.emplace_back(&raft->BeginWrite()); }
  // As on a real disk, the stored commit index only covers entries of earlier writes.
  void Store(const LogWrite& write) {
    if (write.snapshot) {
      entries.clear();
      machine = flushed = *write.snapshot;
    }
    hard = write.hard;
    loss = write.loss;
    hard.commit = std::min(hard.commit, LastIndex());
    for (const LogEntry& entry : write.entries) {
      entries.resize(entry.index.value - FirstIndex().value);
      entries.push_back(entry);
    }
  }
  void FinishWrite() {
    Store(*writes.front());
    writes.pop_front();
    raft->FinishWrite();
  }

  bool CanApply() const { return raft->applied() < raft->AppliableIndex(); }
  // Applies the next entry without reporting it.
  const LogEntry& Execute() {
    const LogEntry& entry = At(machine.index.Next());
    if (entry.kind != EntryKind::kData) {
      raft->ApplyChange(DecodeMembershipChange(entry.view()).value()).value();
      machine.membership = raft->membership();
    }
    machine.index = entry.index;
    machine.term = entry.term;
    return entry;
  }
  void Apply() { raft->OnApplied(Execute().view()); }
  // No membership entry may lie between `index` and the applied index.
  void Compact(LogIndex index) {
    flushed = {.index = index, .term = TermAt(index), .membership = machine.membership};
    std::erase_if(entries, [index](const LogEntry& entry) { return entry.index <= index; });
  }
  // Writes and applies until there is nothing left.
  void Work() {
    while (raft->HasWrite() || CanApply()) {
      BeginWrite();
      FinishWrite();
      while (CanApply()) {
        Apply();
      }
    }
  }

  const LogEntry& At(LogIndex index) const { return entries.at(index.value - FirstIndex().value); }
  LogIndex FirstIndex() const override { return flushed.index.Next(); }
  LogIndex LastIndex() const override { return {flushed.index.value + entries.size()}; }
  Term TermAt(LogIndex index) const override {
    if (index < flushed.index || index > LastIndex()) {
      return {};
    }
    return index == flushed.index ? flushed.term : At(index).term;
  }
  EntryKind KindAt(LogIndex index) const override { return At(index).kind; }
  std::optional<EntryView> ViewAt(LogIndex index) override {
    return is_readable ? std::optional(At(index).view()) : std::nullopt;
  }

  void Send(const RaftMessage& message) override { outbox.emplace_back(message.bytes); }
  void OnReadIndex(LogIndex index, std::string_view context) override {
    reads.emplace_back(index, context);
  }
  std::optional<StateSnapshot> Snapshot() override {
    return has_snapshot ? std::optional(machine) : std::nullopt;
  }

  RaftConfig config;
  bool is_readable = true;
  bool has_snapshot = true;
  // Durable.
  HardState hard;
  PossibleLoss loss;
  StateSnapshot flushed;
  std::vector<LogEntry> entries;
  // Lost in a crash.
  StateSnapshot machine;
  std::unique_ptr<Raft> raft;
  std::deque<LogWrite*> writes;
  std::vector<std::string> outbox;
  std::vector<std::pair<LogIndex, std::string>> reads;
};

inline std::string BytesOf(const RaftMessage& message, const StateSnapshot* snapshot = nullptr) {
  std::string bytes;
  MessageWriter(message, bytes).Finish(snapshot);
  return bytes;
}

// Concatenates texts, numbers and ids.
template <typename... Parts>
std::string Cat(const Parts&... parts) {
  std::string text;
  const auto append = [&text]<typename Part>(const Part& part) {
    if constexpr (std::is_convertible_v<Part, std::string_view>) {
      text += part;
    } else if constexpr (std::is_class_v<Part>) {
      text += std::to_string(part.value);
    } else {
      text += std::to_string(static_cast<std::uint64_t>(part));
    }
  };
  (append(parts), ...);
  return text;
}

// "1 2 3"
inline std::string Join(const std::vector<NodeId>& ids) {
  std::string text;
  for (const NodeId id : ids) {
    text += Cat(text.empty() ? "" : " ", id);
  }
  return text;
}

}  // namespace firn
