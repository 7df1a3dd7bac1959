// SPDX-License-Identifier: Apache-2.0
//
// Checks the five safety properties of the Raft paper's figure 3. Both simulations call it after
// every step of a node. A check costs time in proportion to that node's uncommitted entries.
#pragma once

#include <map>
#include <string>

#include "base/hash.h"
#include "raft/raft.h"

namespace firn {

class SafetyMonitor {
 public:
  // Returns the name of a violated property, or an empty text.
  std::string Check(const Raft& node) {
    LogIndex& checked = checked_[node.id()];
    const LogIndex from =
        std::max(std::min(checked, node.commit()), Previous(node.log().FirstIndex()));
    checked = node.commit();
    if (!LogsMatch(node.log(), from)) {
      return "log matching";
    }
    if (!CommitsAgree(node, from)) {
      return "state machine safety";
    }
    return node.is_leader() ? CheckLeader(node) : "";
  }

  // The highest index that any node has committed.
  LogIndex commit() const { return committed_.empty() ? LogIndex{} : committed_.rbegin()->first; }
  std::size_t elections() const { return leaders_.size(); }

 private:
  // Records the first value of a key, and returns whether this one equals it.
  template <typename Map>
  static bool Agrees(Map& map, typename Map::key_type key, typename Map::mapped_type value) {
    return map.try_emplace(key, value).first->second == value;
  }

  // By induction: a position determines its data and the position before it.
  bool LogsMatch(const LogOverlay& log, LogIndex from) {
    for (LogIndex index = from.Next(); index <= log.LastIndex(); index = index.Next()) {
      const LogPosition position{log.TermAt(index), index};
      const LogEntry* fresh = log.FindUnwritten(index);
      if (!Agrees(previous_terms_, position, log.TermAt(Previous(index))) ||
          (fresh != nullptr && !Agrees(hashes_, position, Hash64(fresh->data)))) {
        return false;
      }
    }
    return true;
  }

  bool CommitsAgree(const Raft& node, LogIndex from) {
    for (LogIndex index = from; index <= node.commit(); index = index.Next()) {
      if (!Agrees(committed_, index, node.log().TermAt(index))) {
        return false;
      }
    }
    LogIndex& highest = commit_by_term_[node.term()];
    highest = std::max(highest, node.commit());
    return node.AppliableIndex() <= node.commit();
  }

  std::string CheckLeader(const Raft& leader) {
    const auto holds = [&log = leader.log()](LogPosition position) {
      return position.index < log.FirstIndex() || log.Contains(position);
    };
    if (!Agrees(leaders_, leader.term(), leader.id())) {
      return "election safety";
    }
    if (!holds(std::exchange(leader_ends_[leader.term()], leader.log().last()))) {
      return "leader append-only";
    }
    LogIndex required;
    for (const auto& [term, index] : commit_by_term_) {
      required = std::max(required, term <= leader.term() ? index : LogIndex{});
    }
    return holds({committed_.at(required), required}) ? "" : "leader completeness";
  }

  std::map<NodeId, LogIndex> checked_;
  std::map<LogPosition, Term> previous_terms_;
  std::map<LogPosition, std::uint64_t> hashes_;
  std::map<LogIndex, Term> committed_;
  std::map<Term, LogIndex> commit_by_term_;
  std::map<Term, NodeId> leaders_;
  std::map<Term, LogPosition> leader_ends_;
};

}  // namespace firn
