// SPDX-License-Identifier: Apache-2.0
//
// One page of a scan: which part of the key space a request names, and reading so much of it as
// fits. Keys of the reserved prefix are never shown. Reading may wait for a disk. Thread-safe: no
// state.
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
#include "server/services/limits.h"
#include "server/services/rpc_error.h"

namespace firn::server {

// --- Page token.
//
// Where a scan goes on: on which node, in which pinned state of its store, and after which key. The
// bytes are opaque to clients and sealed with a key of this run of the node, so that neither a
// client nor a token of another run can point into a pin it was not given.
//
// version:u8=1 node:u64le pin:u64le revision:u64le query:u64le mac:byte[16] last_key:byte[…]

struct PageToken {
  NodeId node;
  std::uint64_t pin = 0;
  std::uint64_t revision = 0;  // Of the pinned state.
  std::uint64_t query = 0;     // Hash of what must be as it was in the request.
  std::string last_key;        // Where the page before ended; the next one begins beyond it.

  friend bool operator==(const PageToken&, const PageToken&) = default;
};

// Thread-safe: constant after construction.
class PageTokenSeal {
 public:
  // With a key from the operating system.
  PageTokenSeal();

  std::string Seal(const PageToken& token) const;

  struct Opened {
    bool is_token = false;           // Else the bytes are none at all.
    NodeId node;                     // Whose it says it is.
    std::optional<PageToken> token;  // Nothing: another run or another node sealed it.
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
// The states of the store that scans under way are reading, one for each scan, so that all its
// pages show one moment. A pin keeps old versions of keys from being compacted away, therefore
// their number and the time between two pages are bounded: above the number the one that was
// longest unused goes, and a scan that lost its pin is told to begin anew. Thread-safe.

// The engine of the snapshot: after a state snapshot was installed the node has another.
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

  // Never 0.
  std::uint64_t Add(const PinnedState& state) FIRN_EXCLUDES(mutex_);
  // Nothing when the pin is gone. Else it is as good as new.
  std::optional<PinnedState> Use(std::uint64_t pin) FIRN_EXCLUDES(mutex_);
  // The last page was read. The pin stays a moment, for an answer that is lost and asked for again.
  void Finish(std::uint64_t pin) FIRN_EXCLUDES(mutex_);
  // Drops those that were idle for too long; to be called now and then.
  void Sweep() FIRN_EXCLUDES(mutex_);
  void Clear() FIRN_EXCLUDES(mutex_);

  std::size_t size() const FIRN_EXCLUDES(mutex_);

 private:
  struct Pin {
    PinnedState state;
    std::chrono::nanoseconds due{0};  // When it goes, unless it is used.
  };

  const Clock& clock_;
  const Bounds bounds_;
  mutable Mutex mutex_;
  std::uint64_t last_pin_ FIRN_GUARDED_BY(mutex_) = 0;
  std::map<std::uint64_t, Pin> pins_ FIRN_GUARDED_BY(mutex_);
};

// --- Page.

// What a scan asks for. [lower, upper) holds no reserved key.
struct ScanPlan {
  std::string lower{};
  std::string upper{};  // Never empty.
  bool reverse = false;
  bool keys_only = false;
  std::size_t entries_max = 0;  // Of a page; 0: as many as fit.

  bool is_empty() const { return lower >= upper; }
  // Goes on beyond the last key of the page before.
  void ContinueAfter(const std::string& last_key);
};

std::variant<ScanPlan, RpcError> PlanOf(const v1::ScanRequest& request, const Limits& limits);
// Equal for requests that may follow each other with page tokens.
std::uint64_t QueryHash(const v1::ScanRequest& request);
// Of a request that has one: its page token, if it is of this scan and of this run of this node.
std::variant<PageToken, RpcError> TokenOf(const v1::ScanRequest& request, const PageTokenSeal& seal,
                                          NodeId self);

// At the first entry of the plan.
Iterator OpenScan(const PinnedState& state, const ScanPlan& plan);

// Moves entries from the iterator into the response until one of the limits is met. True: there are
// more, and the iterator stands at the next. kCorruption, kIo.
Result<bool> FillPage(Iterator& iterator, const ScanPlan& plan, std::size_t bytes_max,
                      v1::ScanResponse& page);

}  // namespace firn::server
