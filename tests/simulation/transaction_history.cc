// SPDX-License-Identifier: Apache-2.0
// Clients know the time of a commit only within bounds, and so whether an Add has met a live value.
// The model therefore keeps every version that a key may have, until reads rule it out.
#include "simulation/transaction_history.h"

#include <algorithm>
#include <tuple>

#include "base/printable.h"

namespace firn::simulation {
namespace {

TimeBounds ExpiryBoundsOf(const Mutation& mutation, const TransactionRecord& commit) {
  switch (mutation.expiry) {
    case Mutation::Expiry::kAt: return {mutation.time, mutation.time};
    case Mutation::Expiry::kAfter:
      return {commit.start - kTimeTolerance + mutation.time,
              commit.is_punctual ? commit.end + kTimeTolerance + mutation.time
                                 : kNoExpiry - UnixTime{1}};
    default: return {kNoExpiry, kNoExpiry};
  }
}

std::string DescribeRow(const std::string& value, const TimeBounds& expires, UnixTime start) {
  return Printable(value, 40) +
         (expires.earliest == kNoExpiry
              ? ""
              : " expiring " + std::to_string((expires.earliest - start).count()) + " to " +
                    std::to_string((expires.latest - start).count()) + " ms after the call");
}

bool IsInteger(const std::string& text) {
  return !text.empty() && text.find_first_not_of("-0123456789") == std::string::npos;
}

std::int64_t CounterIn(const std::string& text) { return IsInteger(text) ? std::stoll(text) : 0; }

std::string Unpadded(const std::string& text) {
  return text.starts_with(' ') && text.ends_with(' ') ? text.substr(1, text.size() - 2) : text;
}

class SerialModel {
 public:
  // Returns what is wrong with the record, or an empty text.
  std::string Replay(const TransactionRecord& record) {
    using enum TransactionRecord::Kind;
    if (record.kind == kSnapshot || record.kind == kStaleSnapshot) {
      return ReplaySnapshot(record);
    }
    if (record.kind == kCreate) {
      const std::string_view name = record.keyspaces.begin()->second;
      if (std::ranges::count(keyspaces_, name, &KeyspaceNames::value_type::second) == 0) {
        keyspaces_[++last_keyspace_] = name;
      }
      return "";
    }
    if (std::ranges::includes(keyspaces_, record.keyspaces) == (record.kind == kNoKeyspace)) {
      return "a command is wrong about whether its keyspaces exist";
    }
    if (record.kind == kDrop) {
      keyspaces_.erase(record.keyspaces.begin()->first);
    }
    if (record.kind == kRefusedAdd) {
      SerialModel trial = *this;
      trial.ReplayCommit(record);
      return trial.may_refuse_ ? "" : "an add was refused, but has met only integers";
    }
    return record.kind == kCommit ? ReplayCommit(record) : "";
  }

  const PossibleRows& rows() const { return rows_; }

 private:
  std::string ReplaySnapshot(const TransactionRecord& snapshot) {
    if (snapshot.keyspaces != keyspaces_) {
      return "a snapshot has the wrong keyspaces";
    }
    const bool is_stale = snapshot.kind == TransactionRecord::Kind::kStaleSnapshot;
    if ((!is_stale || snapshot.is_punctual) && snapshot.time > snapshot.end + kTimeTolerance) {
      return "a snapshot expires keys early";
    }
    if (!is_stale && snapshot.time < std::exchange(time_, snapshot.time)) {
      return "the time has gone back";
    }
    const std::string wrong = CheckReads(snapshot, {snapshot.time, snapshot.time});
    return wrong.empty() ? "" : "a snapshot " + wrong;
  }

  std::string ReplayCommit(const TransactionRecord& commit) {
    const TimeBounds time{
        commit.is_punctual ? std::max(time_, commit.start - kTimeTolerance) : time_,
        commit.end + kTimeTolerance};
    if (const std::string wrong = CheckReads(commit, time); !wrong.empty()) {
      return "a commit " + wrong;
    }
    may_refuse_ = false;
    auto sum = commit.sums.begin();
    for (const Mutation& mutation : commit.mutations) {
      if (mutation.kind == Mutation::Kind::kDelete) {
        std::erase_if(rows_,
                      [&](const auto& row) { return SpanContains(mutation.span, row.first); });
        continue;
      }
      std::vector<PossibleRow>& versions = Write(mutation, time, ExpiryBoundsOf(mutation, commit));
      if (mutation.add_mode == Mutation::AddMode::kReturnsSum &&
          commit.kind == TransactionRecord::Kind::kCommit) {
        const std::string seen = sum != commit.sums.end() ? std::to_string(*sum++) : "no sum";
        std::erase_if(versions, [&](const PossibleRow& row) { return row.value != seen; });
      }
      if (versions.empty()) {
        return "an add has a wrong sum, or has met no integer: " + std::string(mutation.span.start);
      }
    }
    return "";
  }

  std::vector<PossibleRow>& VersionsOf(const RowKey& key) {
    return rows_.try_emplace(key, 1).first->second;
  }

  // Returns the key's versions. A checked add rules out those that are no integer.
  std::vector<PossibleRow>& Write(const Mutation& mutation, const TimeBounds& time,
                                  const TimeBounds& expires) {
    auto& versions = VersionsOf({mutation.span.keyspace, std::string(mutation.span.start)});
    const bool is_put = mutation.kind == Mutation::Kind::kPut;
    bool may_start_anew = is_put;
    for (PossibleRow& row : std::exchange(versions, {})) {
      may_start_anew = may_start_anew || PossibleRow(row).AssumeGone(time);
      if (is_put || !row.AssumeLive(time)) {
        continue;
      }
      if (mutation.add_mode == Mutation::AddMode::kUnchecked || IsInteger(Unpadded(row.value))) {
        versions.push_back({ValueAfter(mutation, row.value), row.expires});
      } else {
        may_refuse_ = true;
      }
    }
    if (may_start_anew) {
      versions.push_back({ValueAfter(mutation, ""), expires});
    }
    return versions;
  }

  std::string CheckReads(const TransactionRecord& record, const TimeBounds& time) {
    for (const SeenSpan& read : record.reads) {
      for (const auto& [key, row] : read.rows) {
        if (record.is_punctual && row.expires <= record.start - kTimeTolerance) {
          return "has read an expired key";
        }
        if (!SpanContains(read.span, key) || !rows_.contains(key)) {
          return "has read a deleted key: " + key.second;
        }
      }
      for (auto& [key, versions] : rows_) {
        if (!SpanContains(read.span, key)) {
          continue;
        }
        std::vector<PossibleRow> left = VersionsThatExplain(read, key, versions, time);
        if (left.empty()) {
          return DescribeMismatch(read, key, record.start);
        }
        versions = std::move(left);
      }
    }
    return "";
  }

  std::string DescribeMismatch(const SeenSpan& read, const RowKey& key, UnixTime start) const {
    std::string text = "has missed a key: " + key.second;
    if (read.rows.contains(key)) {
      const SeenRow& row = read.rows.at(key);
      text = "has read a wrong value or expiry: " + key.second + " = " +
             DescribeRow(row.value, {row.expires, row.expires}, start);
    }
    for (const PossibleRow& row : rows_.at(key)) {
      text += "\n  the model has " + DescribeRow(row.value, row.expires, start);
    }
    return text;
  }

  PossibleRows rows_;
  KeyspaceNames keyspaces_;
  std::uint32_t last_keyspace_ = 0;
  UnixTime time_{0};         // The log has reached it.
  bool may_refuse_ = false;  // An add of the last commit may have met a value that is no integer.
};

}  // namespace

bool SpanContains(const Span& span, const RowKey& key) {
  return key.first == span.keyspace &&
         (span.is_range ? key.second >= span.start && (!span.end || key.second < *span.end)
                        : key.second == span.start);
}

std::string ValueAfter(const Mutation& mutation, const std::string& before) {
  std::string operand(mutation.value);
  switch (mutation.kind) {
    case Mutation::Kind::kAdd: {
      const bool is_checked = mutation.add_mode != Mutation::AddMode::kUnchecked;
      return std::to_string(CounterIn(is_checked ? Unpadded(before) : before) + CounterIn(operand));
    }
    case Mutation::Kind::kAppend: return before + operand;
    default: return operand;
  }
}

std::vector<PossibleRow> VersionsThatExplain(const SeenSpan& read, const RowKey& key,
                                             const std::vector<PossibleRow>& versions,
                                             const TimeBounds& time) {
  const auto seen = read.rows.find(key);
  std::vector<PossibleRow> left;
  for (PossibleRow row : versions) {
    if (seen == read.rows.end()
            ? row.AssumeGone(time)
            : (!read.has_values || row.value == seen->second.value) && row.AssumeLive(time) &&
                  (!read.has_expiries ||
                   row.Narrow({seen->second.expires, seen->second.expires}))) {
      left.push_back(std::move(row));
    }
  }
  return left;
}

std::string CheckTransactions(const TransactionHistory& history,
                              const ReplayObserver& on_replayed) {
  std::vector<const TransactionRecord*> order;
  order.reserve(history.records.size());
  for (const TransactionRecord& record : history.records) {
    order.push_back(&record);
  }
  std::ranges::sort(order, {}, [](const TransactionRecord* record) {
    return std::tuple(record->revision, record->kind, record->time, record->start, record);
  });
  SerialModel model;
  const TransactionRecord* latest = nullptr;  // The last one to start.
  for (const TransactionRecord* record : order) {
    std::string wrong = model.Replay(*record);
    if (latest != nullptr && latest->revision < record->revision && record->end < latest->start) {
      wrong = "a transaction is ordered after one that started after its end";
    }
    if (!wrong.empty()) {
      return wrong + "\n  at revision " + std::to_string(record->revision);
    }
    if (on_replayed) {
      on_replayed(*record, model.rows());
    }
    if (record->kind != TransactionRecord::Kind::kStaleSnapshot &&
        (latest == nullptr || record->start > latest->start)) {
      latest = record;
    }
  }
  return "";
}

}  // namespace firn::simulation
