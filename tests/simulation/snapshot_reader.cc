// SPDX-License-Identifier: Apache-2.0
#include "simulation/snapshot_reader.h"

#include <utility>

#include "base/coding.h"
#include "simulation/session_sender.h"

namespace firn::simulation {

SnapshotReader::SnapshotReader(DatabaseContext& context, TestReplica& node, std::vector<Span> spans,
                               std::uint64_t seed)
    : context_(context), node_(node), spans_(std::move(spans)), random_(seed) {
  using enum TransactionRecord::Kind;
  record_ = {.kind = is_stale_ ? kStaleSnapshot : kSnapshot, .start = context_.clocks.TrueNow()};
  const auto reply = [slot = ExpectAnswer()](CommandStatus status) {
    if (const auto answer = slot.lock()) {
      answer->status = status;
    }
  };
  is_stale_ ? node_.replica().ReadStale(0, reply) : node_.replica().Read(reply);
}

std::weak_ptr<SnapshotReader::Answer> SnapshotReader::ExpectAnswer() {
  due_ = context_.cluster.now() + kAnswerStepsMax;
  answer_ = std::make_shared<Answer>();
  return answer_;
}

bool SnapshotReader::Step(bool is_ending) {
  const bool continues = Continue(is_ending);
  if (!continues && record_.revision != 0) {
    ++context_.counts["snapshots"];
    context_.CountIf(record_.is_punctual, "snapshots checked for late expiry");
    context_.history.records.push_back(record_);
  }
  return continues;
}

bool SnapshotReader::Continue(bool is_ending) {
  const bool is_due = context_.cluster.now() >= due_;
  if (!node_.is_up() || !node_.can_run() || (answer_ != nullptr && !answer_->status)) {
    return !is_due;
  }
  if (relayed_ != nullptr) {
    return relayed_->ending ? TakeRelayedRead() : !is_due;
  }
  if (const auto answer = std::exchange(answer_, nullptr)) {
    if (answer->status != CommandStatus::kDone) {
      return false;
    }
    TakeView(answer->view);
  } else if (!is_due && !is_ending) {
    return true;
  }
  if (RelayNext()) {
    return true;
  }
  const Result<void> read = ReadNext();
  if (!read) {
    context_.NoteFailedRead(node_, view_.value(), read.error());
  }
  return read && !spans_.empty();
}

// A snapshot that a client has seen keeps the keys that were live for the next entry. Among faults,
// that entry may have been proposed long ago.
void SnapshotReader::TakeView(const std::optional<StoreView>& refreshed) {
  view_ = refreshed ? *refreshed : node_.replica().OpenView();
  term_ = node_.inspect().state().hard.term;
  record_.end = context_.clocks.TrueNow();
  record_.is_punctual = context_.clocks.IsPunctualSince(record_.start, is_stale_) &&
                        (record_.revision == 0 || context_.clocks.is_calm);
  if (view_->time() > node_.machine().state().time) {
    record_.kind = TransactionRecord::Kind::kStaleSnapshot;
  }
}

SpanScan SnapshotReader::DrawScan() {
  return {.reverse = random_.OneIn(3),
          .mode = random_.OneIn(5) ? ReadMode::kKeysOnly : ReadMode::kValues};
}

bool SnapshotReader::IsPresent(const Span& span) const {
  return span.keyspace == kDefaultKeyspace || record_.keyspaces.contains(span.keyspace);
}

Result<void> SnapshotReader::ReadNext() {
  const StoreView& view = view_.value();
  const UnixTime time = view.time();
  if (record_.revision == 0) {
    FIRN_TRY_ASSIGN(record_.keyspaces, context_.KeyspacesIn(view));
  }
  const Span span = spans_.back();
  if (IsPresent(span)) {
    FIRN_TRY_ASSIGN(SeenSpan seen, ReadSpan(view, span, DrawScan()));
    if (view.MustReadAgain(time)) {
      Refresh();
      return {};
    }
    record_.reads.push_back(std::move(seen));
  }
  record_.revision = view.revision();
  record_.time = WallTimeOf(time, view.wall_offset());
  FinishSpan();
  return {};
}

void SnapshotReader::FinishSpan() {
  spans_.pop_back();
  needs_owner_ = false;
  due_ = context_.cluster.now() + (random_.OneIn(20) ? random_.Below(300) : 0);
}

bool SnapshotReader::RelayNext() {
  const bool may_relay = is_balanced_ && !needs_owner_ && IsPresent(spans_.back());
  TestReplica* const entry = may_relay ? context_.DrawNode(random_) : nullptr;
  if (entry == nullptr || entry->id() == node_.id()) {
    return false;
  }
  const SpanScan scan = DrawScan();
  std::string request;
  PutVarint(request, spans_.size() - 1);
  PutVarint(request, scan.reverse ? 1 : 0);
  PutVarint(request, static_cast<std::uint64_t>(scan.mode));
  relayed_ = context_.balancer->Read(*entry, node_, handler_, request);
  due_ = context_.cluster.now() + kAnswerStepsMax;
  return true;
}

std::string SnapshotReader::Serve(std::string_view request) const {
  Decoder in(request);
  const std::uint64_t index = in.Varint();
  const SpanScan scan{.reverse = in.Varint() != 0, .mode = static_cast<ReadMode>(in.Varint())};
  if (index >= spans_.size() || !node_.is_up()) {
    return {};
  }
  const StoreView& view = view_.value();
  const Result<SeenSpan> seen = ReadSpan(view, spans_[index], scan);
  if (!seen || view.MustReadAgain(ClusterTimeOf(record_.time, view.wall_offset()))) {
    return {};
  }
  std::string response;
  PutVarint(response, seen->has_values ? 1 : 0);
  for (const auto& [key, row] : seen->rows) {
    PutString(response, key.second);
    PutString(response, row.value);
    PutLittle(response, row.revision);
    PutLittle(response, static_cast<std::uint64_t>(row.expires.count()));
  }
  return response;
}

bool SnapshotReader::TakeRelayedRead() {
  const std::shared_ptr<Balancer::Reply> reply = std::exchange(relayed_, nullptr);
  if (reply->ending != server::RelayEnding::kAnswered) {
    ++context_.counts["relayed reads that lost their owner"];
    return false;
  }
  if (reply->response.empty()) {
    needs_owner_ = true;
    due_ = 0;
    return true;
  }
  Decoder in(reply->response);
  SeenSpan seen{.span = spans_.back(), .has_values = in.Varint() != 0};
  while (!in.done()) {
    SeenRow& row = seen.rows[{seen.span.keyspace, std::string(in.String())}];
    row = {std::string(in.String()), in.Little<std::uint64_t>(),
           UnixTime(static_cast<UnixTime::rep>(in.Little<std::uint64_t>()))};
  }
  ++context_.counts["relayed reads"];
  record_.reads.push_back(std::move(seen));
  FinishSpan();
  return !spans_.empty();
}

void SnapshotReader::Refresh() {
  using enum Replica::ViewUse;
  const auto use = is_stale_ ? kStaleRead : record_.revision == 0 ? kFirstRead : kLaterRead;
  context_.CountIf(use == kFirstRead, "refreshed first reads");
  context_.CountIf(use == kLaterRead, "refreshed later reads");
  context_.CountIf(use == kStaleRead, "refreshed stale reads");
  node_.replica().Refresh(view_.value(), use,
                          [slot = ExpectAnswer()](CommandStatus status, const StoreView& view) {
                            if (const auto answer = slot.lock()) {
                              *answer = {status, view};
                            }
                          });
}

}  // namespace firn::simulation
