// SPDX-License-Identifier: Apache-2.0
#include "replica/claim_index.h"

#include <algorithm>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "base/random.h"
#include "db/read/expiry_margin.h"
#include "replica/types/commit_list.h"
#include "replica/types/database_commands.h"
#include "replica/types/wide_commits.h"
#include "wal/operations.h"

namespace firn {
namespace {

KeyInterval IntervalOf(const Span& span) {
  const KeyInterval::Bound lower{.keyspace = span.keyspace, .key = span.start};
  if (!span.is_range) {
    return {lower, {.keyspace = lower.keyspace, .key = span.start, .is_after_key = true}};
  }
  return {lower, {.keyspace = lower.keyspace + (span.end ? 0 : 1), .key = span.end.value_or("")}};
}

// Returns the hold that the command ends.
template <typename Visit>
std::uint64_t VisitWrittenSpans(const Command& command, const Visit& visit) {
  const auto visit_operation = [&visit](const BatchOperation& operation) {
    if (operation.key < kReservedPrefix) {
      visit(operation.kind == Kind::kRangeDelete
                ? Span::Range(kDefaultKeyspace, operation.key, operation.value)
                : Span::Key(kDefaultKeyspace, operation.key));
    }
    return Result<void>();
  };
  const auto visit_commit = [&visit](const Command& encoded) {
    const SplitCommit commit = SplitCheckedCommit(encoded.operations);
    commit.mutations.ForEach([&visit](const Mutation& mutation) { visit(mutation.span); });
    return commit.head.hold;
  };
  switch (command.kind) {
    case Command::Kind::kWrite:
    case Command::Kind::kDeleteRange:
      static_cast<void>(VisitOperations(command.operations, visit_operation));
      break;
    case Command::Kind::kCommit: return visit_commit(command);
    case Command::Kind::kCommitList: ForEachListedCommit(command, visit_commit); break;
    case Command::Kind::kKeyspace:
      if (const KeyspaceCommand change = DecodeKeyspaceCommand(command.operations).value();
          change.kind == KeyspaceCommand::Kind::kDrop) {
        visit(Span::Range(change.number, "", std::nullopt));
      }
      break;
    case Command::Kind::kOpenSession:
    case Command::Kind::kCloseSession:
    case Command::Kind::kEtcd:
    case Command::Kind::kHold: break;
  }
  return 0;
}

// Sorting all keys of a wide commit would occupy the driver for longer than an election timeout.
WrittenKeys OuterBoundsOf(const Command& command) {
  std::map<std::uint32_t, KeyInterval> by_keyspace;
  WrittenKeys written;
  written.hold = VisitWrittenSpans(command, [&](const Span& span) {
    ++written.visited_spans;
    if (const KeyInterval next = IntervalOf(span); next.lower < next.upper) {
      KeyInterval& outer = by_keyspace.try_emplace(span.keyspace, next).first->second;
      outer = {std::min(outer.lower, next.lower), std::max(outer.upper, next.upper)};
    }
  });
  for (const auto& [keyspace, outer] : by_keyspace) {
    written.intervals.push_back(outer);
  }
  return written;
}

Kind OperationKindOf(const Mutation& mutation) {
  if (mutation.kind == Mutation::Kind::kDelete) {
    return mutation.span.is_range ? Kind::kRangeDelete : Kind::kDelete;
  }
  return mutation.kind == Mutation::Kind::kPut ? Kind::kPut : Kind::kMerge;
}

}  // namespace

KeyIntervals IntervalsOf(std::span<const Span> spans) {
  KeyIntervals sorted(spans.size());
  std::ranges::transform(spans, sorted.begin(), IntervalOf);
  std::ranges::sort(sorted, {}, &KeyInterval::lower);
  KeyIntervals disjoint;
  for (const KeyInterval& next : sorted) {
    if (!disjoint.empty() && next.lower <= disjoint.back().upper) {
      disjoint.back().upper = std::max(disjoint.back().upper, next.upper);
    } else if (next.lower < next.upper) {
      disjoint.push_back(next);
    }
  }
  return disjoint;
}

WrittenKeys KeysWrittenBy(const Command& command) {
  if (IsWideCommit(command)) {
    return OuterBoundsOf(command);
  }
  std::vector<Span> spans;
  const std::uint64_t hold =
      VisitWrittenSpans(command, [&spans](const Span& span) { spans.push_back(span); });
  return {.intervals = IntervalsOf(spans), .hold = hold, .visited_spans = spans.size()};
}

std::vector<std::string> RenewedKeysOf(const Command& command) {
  if (IsWideCommit(command)) {
    return {};
  }
  if (command.kind == Command::Kind::kWrite) {
    return KeysRenewedBy(command.operations);
  }
  RenewalFinder finder;
  if (command.kind == Command::Kind::kCommit) {
    const CommitCommand commit = DecodeCommit(command.operations).value();
    for (const Mutation& mutation : commit.mutations) {
      finder.Note(OperationKindOf(mutation),
                  StoredKeyOf(mutation.span.keyspace, mutation.span.start));
    }
  } else if (command.kind == Command::Kind::kHold) {
    const HoldCommand hold = DecodeHold(command.operations).value();
    for (const Span& span : hold.spans) {
      // The library sends the keys of a hold as ranges.
      if (!span.is_range || span.end == std::string(span.start) + '\0') {
        finder.Note(Kind::kPut, StoredKeyOf(span.keyspace, span.start));
      }
    }
  }
  return std::move(finder.keys);
}

void ClaimIndex::Insert(const KeyIntervals& intervals, ClaimId claim, std::uint64_t ticket) {
  for (const KeyInterval& interval : intervals) {
    Tree leaf = Summarize(std::make_unique<Node>(Node{.interval = &interval,
                                                      .claim = claim,
                                                      .ticket = ticket,
                                                      .priority = SplitMix64(priority_seed_)}));
    Halves halves = Split(std::move(root_), interval.lower, claim);
    root_ = Join(Join(std::move(halves.before), std::move(leaf)), std::move(halves.rest));
  }
}

void ClaimIndex::Erase(const KeyIntervals& intervals, ClaimId claim) {
  for (const KeyInterval& interval : intervals) {
    Halves halves = Split(std::move(root_), interval.lower, claim);
    Tree after = Split(std::move(halves.rest), interval.lower, claim + 1).rest;
    root_ = Join(std::move(halves.before), std::move(after));
  }
}

ClaimIndex::ClaimId ClaimIndex::FindOverlap(const KeyIntervals& intervals,
                                            const Filter& filter) const {
  for (const KeyInterval& interval : intervals) {
    if (const ClaimId found = Search(root_.get(), interval, filter); found != 0) {
      return found;
    }
  }
  return 0;
}

ClaimIndex::Tree ClaimIndex::Summarize(Tree tree) {
  tree->upper_max = &tree->interval->upper;
  tree->ticket_min = tree->ticket;
  for (const Node* child : {tree->left.get(), tree->right.get()}) {
    if (child != nullptr) {
      tree->upper_max = &std::max(*tree->upper_max, *child->upper_max);
      tree->ticket_min = std::min(tree->ticket_min, child->ticket_min);
    }
  }
  return tree;
}

ClaimIndex::Halves ClaimIndex::Split(Tree tree, const KeyInterval::Bound& lower, ClaimId claim) {
  if (tree == nullptr) {
    return {};
  }
  const bool is_before = std::tie(tree->interval->lower, tree->claim) < std::tie(lower, claim);
  Tree& child = is_before ? tree->right : tree->left;
  Halves halves = Split(std::move(child), lower, claim);
  Tree& own_half = is_before ? halves.before : halves.rest;
  child = std::move(own_half);
  own_half = Summarize(std::move(tree));
  return halves;
}

ClaimIndex::Tree ClaimIndex::Join(Tree left, Tree right) {
  if (left == nullptr || right == nullptr) {
    return left != nullptr ? std::move(left) : std::move(right);
  }
  if (left->priority > right->priority) {
    left->right = Join(std::move(left->right), std::move(right));
    return Summarize(std::move(left));
  }
  right->left = Join(std::move(left), std::move(right->left));
  return Summarize(std::move(right));
}

ClaimIndex::ClaimId ClaimIndex::Search(const Node* node, const KeyInterval& interval,
                                       const Filter& filter) {
  if (node == nullptr || node->ticket_min >= filter.before_ticket ||
      *node->upper_max <= interval.lower) {
    return 0;
  }
  if (node->interval->lower < interval.upper) {
    if (const ClaimId found = Search(node->right.get(), interval, filter); found != 0) {
      return found;
    }
    if (interval.lower < node->interval->upper && node->ticket < filter.before_ticket &&
        (!filter.accepts || filter.accepts(node->claim))) {
      return node->claim;
    }
  }
  return Search(node->left.get(), interval, filter);
}

}  // namespace firn
