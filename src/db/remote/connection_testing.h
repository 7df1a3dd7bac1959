// SPDX-License-Identifier: Apache-2.0
//
// A Connection to a map in memory, which records what it is asked. It has one keyspace and applies
// only puts and increments. tests/database runs the model against real members.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "db/remote/connection.h"
#include "db/remote/spans.h"

namespace firn::remote {

class ScriptedConnection : public Connection {
 public:
  UrlSettings url_settings() const override { return {}; }

  Result<ReadResponse> Read(const ReadRequest& request) override {
    could_restart = request.can_restart;
    ++reads;
    queries += request.queries.size();
    if (request.snapshot != nullptr && losses > 0) {
      --losses;
      return Error{ErrorCode::kSnapshotLost, "scripted"};
    }
    ReadResponse response;
    std::size_t room = page_rows;
    bool opens = request.opens == ReadRequest::Opens::kAlways;
    for (const Query& query : request.queries) {
      const bool has_rest = response.results.emplace_back(Answer(query, room)).rest.has_value();
      opens = opens || (has_rest && request.opens == ReadRequest::Opens::kIfRest);
    }
    if (opens && request.snapshot == nullptr) {
      response.snapshot = std::make_shared<CountedSnapshot>(*this);
    }
    for (const Span& span : request.hold) {
      held += Show(span) + " ";
    }
    return response;
  }

  Result<CommitResponse> Commit(const CommitRequest& request) override {
    delayed_writes += request.snapshot == nullptr && !held.empty() ? 1 : 0;
    checked.clear();
    for (const Check& check : request.checks) {
      checked += Show(check.span) + "=" + std::to_string(check.count) + " ";
    }
    if (!request.checks.empty() && commit_failures > 0) {
      --commit_failures;
      return Error{commit_error, "scripted"};
    }
    CommitResponse response{.revision = revision += request.mutations.size()};
    for (const Mutation& mutation : request.mutations) {
      std::string& row = rows[std::string(mutation.key)];
      if (mutation.returns_sum) {
        response.sums.push_back((row.empty() ? 0 : std::stoll(row)) + mutation.delta);
      }
      row = mutation.returns_sum ? std::to_string(response.sums.back()) : mutation.value;
    }
    return response;
  }

  Result<std::unique_ptr<PendingRead>> StartRead(const ReadRequest& request,
                                                 PendingRead::Callback callback) override {
    return Ended<ReadResponse>::Report(Read(request), callback);
  }
  Result<std::unique_ptr<PendingCommit>> StartCommit(const CommitRequest& request,
                                                     PendingCommit::Callback callback) override {
    return Ended<CommitResponse>::Report(Commit(request), callback);
  }

  std::uint64_t CountTransferSteps() override { return 0; }
  Result<WriteOutcome> Settle(std::string_view) override { return WriteOutcome::kForgotten; }
  Result<ChangePage> Changes(const ChangePosition&) override { return ChangePage{}; }
  Result<std::unique_ptr<ChangeFeed>> Follow(const ChangePosition&,
                                             std::function<void()>) override {
    return Error{ErrorCode::kUnsupported, "scripted"};
  }
  Result<KeyspaceInfo> OpenKeyspace(std::string_view, bool, const KeyspaceOptions&) override {
    return KeyspaceInfo{.number = 1};
  }
  Result<void> DropKeyspace(const KeyspaceId&) override { return {}; }
  Result<std::vector<std::string>> ListKeyspaces() override { return std::vector<std::string>(); }
  void Close() override {}

  std::map<std::string, std::string, std::less<>> rows;
  std::uint64_t revision = 0;
  std::size_t page_rows = 10'000;
  int losses = 0;           // The next reads from snapshots fail.
  int commit_failures = 0;  // The next commits with checks fail.
  ErrorCode commit_error = ErrorCode::kConflict;

  int reads = 0;
  bool could_restart = false;  // Of the last read.
  std::size_t queries = 0;
  std::size_t rows_sent = 0;
  int open_snapshots = 0;
  int delayed_writes = 0;  // Writes outside a transaction during a hold.
  // Such as "a [b,c+) ", where + is a zero byte.
  std::string held;
  std::string checked;  // By the last commit.

 private:
  template <typename T>
  class Ended final : public Pending<T> {
   public:
    static std::unique_ptr<Pending<T>> Report(Result<T> outcome,
                                              const typename Pending<T>::Callback& callback) {
      auto ended = std::make_unique<Ended>(std::move(outcome));
      callback(*ended);
      return ended;
    }
    explicit Ended(Result<T> outcome) : outcome_(std::move(outcome)) {}
    void Send() override {}
    void Postpone(std::function<void()> rest) override { rest(); }
    void Cancel() override {}
    Result<T> Await() override { return Take(); }
    Result<T> Take() override { return std::move(outcome_); }

   private:
    Result<T> outcome_;
  };

  class CountedSnapshot final : public ServerSnapshot {
   public:
    explicit CountedSnapshot(ScriptedConnection& connection) : connection_(connection) {
      ++connection_.open_snapshots;
    }
    ~CountedSnapshot() override { --connection_.open_snapshots; }
    void EndHold() override { connection_.held.clear(); }

   private:
    ScriptedConnection& connection_;
  };

  static std::string Show(const Span& span) {
    std::string shown(span.lower);
    if (!span.is_key) {
      shown = "[" + shown + "," + std::string(span.upper.value_or("")) + ")";
    }
    std::ranges::replace(shown, '\0', '+');
    return shown;
  }

  QueryResult Answer(const Query& query, std::size_t& room) {
    ScanBounds& rest = rests_.emplace_back(BoundsOfSpan(query.span));
    auto begin = rows.lower_bound(rest.lower);
    auto end = rest.upper ? rows.lower_bound(*rest.upper) : rows.end();
    QueryResult result;
    for (; begin != end && room > 0 && (query.limit == 0 || result.count < query.limit); --room) {
      const auto& [key, value] = query.is_reverse ? *--end : *begin++;
      const bool has_value = query.content == Query::Content::kValues;
      result.entries.push_back({.key = key, .value = has_value ? std::string_view(value) : ""});
      ++rows_sent;
      ++result.count;
      rest = query.is_reverse ? ScanBounds{rest.lower, key} : ScanBounds{KeyAfter(key), rest.upper};
    }
    if (begin != end) {
      result.rest = SpanOf({}, rest.lower, rest.upper);
    }
    return result;
  }

  std::deque<ScanBounds> rests_;
};

}  // namespace firn::remote
