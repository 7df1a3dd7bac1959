// SPDX-License-Identifier: Apache-2.0
//
// Scan pagination: page tokens, pinned snapshots, and reading one page of a key range. Scans never
// return reserved keys. Reads may block on disk I/O. Thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "base/clock.h"
#include "base/mutex.h"
#include "db/engine.h"
#include "firn/database.h"
#include "firn/iterator.h"
#include "firn/v1/kv.pb.h"
#include "raft/types.h"
#include "server/member/rpc_error.h"
#include "server/service/limits.h"

namespace firn::server {

// --- Page token.
//
// Records where a scan resumes: the node, the pinned snapshot and the last key. Tokens are opaque
// and sealed with a key chosen at startup, so neither a forged token nor one from an earlier run
// can reach another scan's pin.
//
// version:u8=1 node:u64le pin:u64le revision:u64le query:u64le mac:byte[16] last_key:byte[…]

struct PageToken {
  NodeId node;
  std::uint64_t pin = 0;
  std::uint64_t revision = 0;  // The pinned snapshot's sequence.
  std::uint64_t query = 0;     // Hash of the request fields that must not change.
  std::string last_key;        // The next page starts after this key.

  friend bool operator==(const PageToken&, const PageToken&) = default;
};

// Thread-safe: constant after construction.
class PageTokenSeal {
 public:
  // Gets a random key from the operating system.
  PageTokenSeal();

  std::string Seal(const PageToken& token) const;

  struct Opened {
    bool is_token = false;           // False if the bytes are malformed.
    NodeId node;                     // The claimed issuer.
    std::optional<PageToken> token;  // Empty unless this run of this node sealed it.
  };
  Opened Open(std::string_view bytes) const;

 private:
  static constexpr std::size_t kMacBytes = 16;
  using Mac = std::array<unsigned char, kMacBytes>;

  Mac MacOf(std::string_view head, std::string_view last_key) const;

  std::array<std::uint64_t, 4> key_;
};

// --- Scan pins.
//
// Pins one snapshot per open scan, so its pages are consistent. Pins keep compaction from dropping
// old versions, so their number and idle time are bounded. At the limit, the least recently used
// pin is evicted and its scan must restart. Thread-safe.

// Also holds the engine, because installing a Raft snapshot replaces the node's engine.
struct PinnedState {
  std::shared_ptr<const Engine> engine;
  Snapshot snapshot;
};

class ScanPins {
 public:
  struct Bounds {
    std::size_t count_max = 0;
    std::chrono::nanoseconds idle_max{0};
  };

  // `clock` outlives the pins.
  ScanPins(const Clock& clock, const Bounds& bounds) : clock_(clock), bounds_(bounds) {}

  // Returns the pin's id, which is never 0.
  std::uint64_t Add(const PinnedState& state) FIRN_EXCLUDES(mutex_);
  // Resets the pin's idle timeout. Returns nullopt if the pin is gone.
  std::optional<PinnedState> Use(std::uint64_t pin) FIRN_EXCLUDES(mutex_);
  // Call after the last page. The pin lingers briefly in case the client retries.
  void Finish(std::uint64_t pin) FIRN_EXCLUDES(mutex_);
  // Drops expired pins. Call periodically.
  void Sweep() FIRN_EXCLUDES(mutex_);
  void Clear() FIRN_EXCLUDES(mutex_);

  std::size_t size() const FIRN_EXCLUDES(mutex_);

 private:
  struct Pin {
    PinnedState state;
    std::chrono::nanoseconds due{0};  // Expiry time, extended by Use.
  };

  const Clock& clock_;
  const Bounds bounds_;
  mutable Mutex mutex_;
  std::uint64_t last_pin_ FIRN_GUARDED_BY(mutex_) = 0;
  std::map<std::uint64_t, Pin> pins_ FIRN_GUARDED_BY(mutex_);
};

// --- Reading pages.

// A validated scan request. [lower, upper) contains no reserved key.
struct ScanPlan {
  std::string lower{};
  std::string upper{};  // Never empty.
  bool reverse = false;
  bool keys_only = false;
  std::size_t entries_max = 0;  // Per page; 0 means as many as fit.

  bool is_empty() const { return lower >= upper; }
  // Narrows the range to resume after the previous page.
  void ContinueAfter(const std::string& last_key);
};

std::variant<ScanPlan, RpcError> PlanOf(const v1::ScanRequest& request, const Limits& limits);
// Equal for requests that can share a page token.
std::uint64_t QueryHash(const v1::ScanRequest& request);
// Returns the request's page token if this run of this node issued it for the same query.
std::variant<PageToken, RpcError> TokenOf(const v1::ScanRequest& request, const PageTokenSeal& seal,
                                          NodeId self);

// Returns an iterator positioned at the plan's first entry.
Iterator OpenScan(const PinnedState& state, const ScanPlan& plan);

// Copies entries into `page` until a limit is reached. Returns true if more remain, leaving the
// iterator at the next one. May fail with kCorruption or kIo.
Result<bool> FillPage(Iterator& iterator, const ScanPlan& plan, std::size_t bytes_max,
                      v1::ScanResponse& page);

}  // namespace firn::server
