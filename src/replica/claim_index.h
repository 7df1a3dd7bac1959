// SPDX-License-Identifier: Apache-2.0
//
// The keys that holds, writes and polls claim, and an interval tree that finds overlapping claims.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "replica/types/command.h"
#include "replica/types/span.h"

namespace firn {

// A span in a form that is ordered across keyspaces. Does not own its keys.
struct KeyInterval {
  // A position between keys.
  struct Bound {
    std::uint64_t keyspace = 0;
    std::string_view key{};
    bool is_after_key = false;

    friend auto operator<=>(const Bound&, const Bound&) = default;
  };

  Bound lower;
  Bound upper;
};
// In order and disjoint. None is empty.
using KeyIntervals = std::vector<KeyInterval>;

KeyIntervals IntervalsOf(std::span<const Span> spans);

struct WrittenKeys {
  KeyIntervals intervals;  // Without etcd's keys and the other reserved rows.
  std::uint64_t hold = 0;  // See CommitCommand.
  std::uint64_t visited_spans = 0;
};
// Requires CheckDatabaseCommand to have passed, if it applies. A wide commit claims all keys from
// its lowest to its highest, in each keyspace.
WrittenKeys KeysWrittenBy(const Command& command);
// Returns the stored keys whose life a write can extend (db/read/expiry_margin.h). A hold does not
// say what it will write, so all keys count that it names one by one, also inside its ranges.
// A wide commit has too many keys to watch, and returns none.
std::vector<std::string> RenewedKeysOf(const Command& command);

class ClaimIndex {
 public:
  using ClaimId = std::uint64_t;  // 0: none.

  // The intervals must stay in place until they are erased.
  void Insert(const KeyIntervals& intervals, ClaimId claim, std::uint64_t ticket);
  void Erase(const KeyIntervals& intervals, ClaimId claim);

  struct Filter {
    std::uint64_t before_ticket = UINT64_MAX;
    std::function<bool(ClaimId)> accepts{};  // Null accepts all. May see a claim repeatedly.
  };
  // Prefers the latest of the claims that start at the same key. A queue for one key thus forms a
  // chain, in which the end of a claim wakes only its successor.
  ClaimId FindOverlap(const KeyIntervals& intervals, const Filter& filter) const;

 private:
  struct Node;
  using Tree = std::unique_ptr<Node>;
  // A treap, ordered by lower bound and then by claim.
  struct Node {
    const KeyInterval* interval = nullptr;
    ClaimId claim = 0;
    std::uint64_t ticket = 0;
    std::uint64_t priority = 0;
    // These two cover the subtree.
    const KeyInterval::Bound* upper_max = nullptr;
    std::uint64_t ticket_min = 0;
    Tree left{};
    Tree right{};
  };
  struct Halves {
    Tree before;
    Tree rest;
  };

  static Tree Summarize(Tree tree);
  static Halves Split(Tree tree, const KeyInterval::Bound& lower, ClaimId claim);
  static Tree Join(Tree left, Tree right);
  static ClaimId Search(const Node* node, const KeyInterval& interval, const Filter& filter);

  Tree root_;
  std::uint64_t priority_seed_ = 0;
};

}  // namespace firn
