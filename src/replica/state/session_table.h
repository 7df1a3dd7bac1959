// SPDX-License-Identifier: Apache-2.0
// Client sessions, which ensure that a retried request is applied once (Raft dissertation §6.3).
// Each session is a row in the store, and its results are a ring of rows indexed by request
// sequence, all under a reserved prefix. Sessions are therefore part of tables, checkpoints and
// snapshots like any other data.
//
// Decisions derive only from the rows, so a restart does not change them.
// Time comes from the replicated clock. Not thread-safe.
#pragma once

#include <bitset>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "firn/result.h"
#include "replica/types/command.h"

namespace firn {

class Engine;

class SessionTable {
 public:
  static constexpr std::uint64_t kSessionsMax = 10'000;  // The least recently used are evicted.
  static constexpr std::uint64_t kResultsMax = 1'024;    // Per session.
  static constexpr std::uint64_t kExpiryMs = 60 * 60 * 1'000;
  // How stale a session's time of last use may be, so that not every request writes its row.
  static constexpr std::uint64_t kUseGranuleMs = 60 * 1'000;

  // Reads the rows. kCorruption, kIo.
  static Result<SessionTable> Load(Engine& engine);
  // Creates an empty table.
  explicit SessionTable(Engine& engine) : engine_(&engine) {}

  // Returns the outcome to reply with, or nothing if the request is new and must be applied.
  Result<std::optional<Outcome>> Check(const RequestTag& tag) const;
  // Whether the session exists and another user owns it. False if it has no owner.
  bool IsOwnedByOtherUser(std::uint64_t id, std::string_view user) const;

  struct Use {
    std::string_view user{};  // Empty if anonymous.
    std::uint64_t now_ms = 0;
  };

  // Each appends the operations that make its change durable to `operations` and returns how many.
  std::uint64_t Open(std::uint64_t id, const Use& use, std::string& operations);
  std::uint64_t Close(std::uint64_t id, std::string& operations);
  // An unowned session becomes this user's.
  std::uint64_t Remember(const RequestTag& tag, const Outcome& outcome, const Use& use,
                         std::string& operations);
  // Closes idle and excess sessions, a few at a time.
  std::uint64_t Expire(std::uint64_t now_ms, std::string& operations);

  // Call once a group is written. Its results are then read from the engine.
  void GroupWritten() {
    first_unwritten_ += unwritten_.size();
    unwritten_.clear();
  }

  std::size_t size() const { return sessions_.size(); }

 private:
  struct Session {
    std::uint64_t used_ms = 0;        // As stored in its row.
    std::uint64_t last_sequence = 0;  // The highest with a recorded result.
    std::uint64_t newest_result = 0;  // The number of the result that it recorded last.
    std::string owner{};              // Empty if unowned.
    // The slots of requests that were overtaken since the start and have no result yet. This only
    // saves reading them, which may need the archive's store.
    std::bitset<kResultsMax> overtaken{};
  };
  struct Remembered {
    std::uint64_t sequence = 0;
    Outcome outcome{};
  };
  struct Unwritten {
    Remembered result;
    std::uint64_t previous = 0;  // The number of the session's previous result.
  };

  // Returns the result in the request's slot, which may be that of an older request.
  Result<std::optional<Remembered>> ReadSlot(const Session& session, const RequestTag& tag) const;
  void NoteEviction(std::uint64_t id, std::uint64_t now_ms);

  Engine* engine_;
  std::unordered_map<std::uint64_t, Session> sessions_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> by_use_;  // (used_ms, id)
  // The results of the current group. Results are numbered from 1 since the table was loaded.
  std::vector<Unwritten> unwritten_;
  std::uint64_t first_unwritten_ = 1;
  // For the last kSessionsMax evicted sessions, the highest sequence that suffers from the
  // eviction. This only decides whether a request counts as having reached the limit.
  std::unordered_map<std::uint64_t, std::uint64_t> evicted_;
  std::deque<std::uint64_t> evicted_oldest_first_;
};

}  // namespace firn
