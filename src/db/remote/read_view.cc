// SPDX-License-Identifier: Apache-2.0
#include "db/remote/read_view.h"

#include <algorithm>
#include <cstddef>

#include "base/check.h"
#include "db/read/snapshot_handle.h"
#include "db/remote/spans.h"
#include "firn/database.h"

namespace firn::remote {
namespace {

constexpr std::size_t kKeysPerRequestMax = 4'096;

// Asks for as many of the first keys as suit one request.
ReadRequest RequestFor(const KeyspaceId& keyspace, std::span<const std::string_view> keys,
                       ReadMode mode) {
  constexpr std::size_t kRequestBytes = 256 << 10;
  ReadRequest request;
  request.queries.reserve(keys.size());
  for (std::size_t bytes = 0; !keys.empty() && bytes < kRequestBytes; keys = keys.subspan(1)) {
    bytes += keys.front().size() + keyspace.name.size();
    request.queries.push_back(
        {.span = {.keyspace = keyspace, .lower = keys.front(), .is_key = true},
         .content = mode == ReadMode::kValues ? Query::Content::kValues : Query::Content::kKeys});
  }
  return request;
}

std::optional<std::string> ValueOf(const QueryResult& result) {
  return result.entries.empty() ? std::nullopt
                                : std::optional<std::string>(result.entries.front().value);
}

// The first query of a read always makes progress, so one key needs neither a view nor a snapshot.
Task<Values> ReadLatestKey(const RemoteDatabase& database, ReadRequest request) {
  FIRN_CO_TRY(database.CheckOpen());
  FIRN_CO_TRY_ASSIGN(const ReadResponse response, co_await database.Read(request));
  Values values;
  values.push_back(ValueOf(response.results.front()));
  co_return values;
}

template <typename T, typename Job>
Task<T> RunOnView(const std::shared_ptr<RemoteDatabase>& database, const Snapshot* snapshot,
                  Job job) {
  constexpr int kRunsMax = 4;
  for (int run = 1;; ++run) {
    FIRN_CO_TRY_ASSIGN(const std::shared_ptr<ReadView> view, ViewFor(database, snapshot));
    if (snapshot == nullptr && run < kRunsMax) {
      view->AllowRestart();
    }
    Result<T> result = co_await job(*view);
    if (!view->is_lost() || snapshot != nullptr || run == kRunsMax) {
      co_return result;
    }
  }
}

MirrorView::Source MirrorSourceFor(ReadView::Use use) {
  return use == ReadView::Use::kSingleJob              ? MirrorView::Source::kLatest
         : use == ReadView::Use::kTentativeTransaction ? MirrorView::Source::kTentative
                                                       : MirrorView::Source::kCluster;
}

}  // namespace

ReadView::ReadView(std::shared_ptr<RemoteDatabase> database, Use use, std::shared_ptr<Hold> hold)
    : database_(std::move(database)), use_(use), hold_(std::move(hold)) {
  if (Mirror* const mirror = database_->mirror()) {
    mirrored_.emplace(*mirror, MirrorSourceFor(use));
  }
}

ReadPoint ReadView::point() const {
  if (has_snapshot_) {
    return point_;
  }
  return mirrored_ && !is_inherited() ? mirrored_->tentative_point().value_or(ReadPoint{})
                                      : ReadPoint{};
}

Result<void> ReadView::status() const {
  if (is_inherited()) {
    return Error{ErrorCode::kClosed,
                 "the snapshot, iterator or transaction belongs to the parent of this forked "
                 "process: start a new one"};
  }
  return status_;
}

Task<void> ReadView::Open() {
  if (!has_snapshot_) {
    ReadRequest request;
    Result<ReadResponse> opened = co_await Read(request);
    if (!opened && opened.error() == CancelledCall()) {  // Another call may still want the view.
      co_return opened.error();
    }
    if (!opened) {
      status_ = std::move(opened).error();
    }
  }
  co_return status();
}

Task<ReadResponse> ReadView::Read(ReadRequest& request, EarlyPage* early) {
  FIRN_CO_TRY(status());
  if (mirrored_) {
    FIRN_CO_TRY_ASSIGN(std::optional<ReadResponse> local, mirrored_->Read(request));
    if (local) {
      database_->mirror()->CountRead(Mirror::Place::kLocal);
      co_return *std::move(local);
    }
  }
  if (!has_snapshot_) {
    FIRN_CO_TRY(database_->CheckOpen());
    if (use_ != Use::kSingleJob) {
      request.opens = ReadRequest::Opens::kAlways;
    }
    if (hold_ != nullptr) {
      hold_->AddTo(request);
    }
    Result<ReadResponse> first = co_await database_->Read(request);
    if (!first || first->snapshot == nullptr) {
      co_return first;
    }
    FIRN_CO_TRY_ASSIGN(const bool is_adopted, AdoptState(*first));
    if (is_adopted) {
      co_return first;
    }
    request.hold.clear();
  }
  request.snapshot = snapshot_.get();
  request.can_restart = can_restart_;
  InFlight<ReadResponse>* const started = early != nullptr ? &early->read : nullptr;
  Result<ReadResponse> response = co_await database_->Read(request, started);
  if (!response && response.error().code == ErrorCode::kSnapshotLost) {
    is_lost_ = true;
  } else if (!response && response.error().code == ErrorCode::kNotFound &&
             !request.queries.empty()) {
    FIRN_CO_TRY_ASSIGN(const bool is_newer_than_snapshot,
                       co_await database_->HasKeyspace(request.queries.front().span.keyspace));
    if (is_newer_than_snapshot) {
      response = ReadResponse();
      response->results.resize(request.queries.size());
    }
  }
  co_return response;
}

Error ReadView::LoseTentativeReads() {
  is_lost_ = true;
  return {ErrorCode::kSnapshotLost,
          "what the transaction has read from the mirror has changed, so it runs again"};
}

Task<void> ReadView::Validate() {
  if (!mirrored_ || is_inherited() || is_lost_ || !mirrored_->tentative_point()) {
    co_return {};
  }
  FIRN_CO_TRY(database_->CheckOpen());
  const ReadRequest question;
  FIRN_CO_TRY_ASSIGN(const ReadResponse latest, co_await database_->Read(question));
  co_return mirrored_->AreReadsCurrent(latest) ? Result<void>() : LoseTentativeReads();
}

Result<bool> ReadView::AdoptState(const ReadResponse& response) {
  const MutexLock lock(adoption_mutex_);
  if (has_snapshot_) {
    return false;
  }
  if (mirrored_ && !mirrored_->MoveTo(response)) {
    return LoseTentativeReads();
  }
  point_ = response.point;
  snapshot_ = response.snapshot;
  opened_at_ = database_->clock().Now();
  has_snapshot_ = true;
  if (hold_ != nullptr) {
    hold_->NoteGranted(snapshot_);
  }
  return true;
}

std::shared_ptr<const Page> ReadView::FindKeptPage(const Query& query) {
  const Cut start = query.is_reverse ? query.span.upper : query.span.lower;
  return kept_.FindPage(query.span.keyspace.number, start, !query.is_reverse,
                        query.content == Query::Content::kValues);
}

Task<std::shared_ptr<const Page>> ReadView::ReadPage(ReadRequest request, EarlyPage* early) {
  FIRN_CO_TRY(status());
  const Query query = request.queries.front();
  std::shared_ptr<const Page> page = FindKeptPage(query);
  if (page == nullptr) {
    FIRN_CO_TRY_ASSIGN(ReadResponse response, co_await Read(request, early));
    page = std::make_shared<const Page>(PageOf(query, std::move(response)));
    if (keeps_rows()) {
      kept_.AddPage(query.span.keyspace.number, page);
    }
  }
  co_return page;
}

bool ReadView::StartEarly(EarlyPage& page) {
  page.request.snapshot = snapshot();
  page.request.can_restart = can_restart_;
  if (page.request.snapshot == nullptr || (mirrored_ && mirrored_->MayServe(page.request)) ||
      FindKeptPage(page.request.queries.front()) != nullptr ||
      !page.read.Start(database_->connection(), page.request)) {
    return false;
  }
  page.read.SendNow();
  return true;
}

Task<Values> ReadView::MultiGet(KeyspaceId keyspace, std::span<const std::string_view> keys,
                                ReadMode mode) {
  return keeps_rows() ? FetchUnknownKeys(keyspace, keys, mode) : FetchKeys(keyspace, keys, mode);
}

Task<Values> ReadView::FetchUnknownKeys(KeyspaceId keyspace, std::span<const std::string_view> keys,
                                        ReadMode mode) {
  FIRN_CO_TRY(status());
  Values values(keys.size());
  std::vector<std::string_view> unknown;
  std::vector<std::size_t> places;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (!kept_.FindKey(keyspace.number, keys[i], mode, values[i])) {
      unknown.push_back(keys[i]);
      places.push_back(i);
    }
  }
  FIRN_CO_TRY_ASSIGN(Values fetched, co_await FetchKeys(keyspace, unknown, mode));
  kept_.AddKeys(keyspace.number, unknown, fetched, mode);
  for (std::size_t i = 0; i < places.size(); ++i) {
    values[places[i]] = std::move(fetched[i]);
  }
  co_return values;
}

// A request has at most twice the keys that the last one returned, so that large values do not
// cause the same keys to be sent over and over.
Task<Values> ReadView::FetchKeys(KeyspaceId keyspace, std::span<const std::string_view> keys,
                                 ReadMode mode) {
  using enum ReadRequest::Opens;
  Values values;
  values.reserve(keys.size());
  for (std::size_t step = kKeysPerRequestMax; values.size() < keys.size();) {
    const std::size_t done = values.size();
    ReadRequest request =
        RequestFor(keyspace, keys.subspan(done, std::min(step, keys.size() - done)), mode);
    if (keys.size() > 1) {
      request.opens = request.queries.size() < keys.size() ? kAlways : kIfRest;
    }
    FIRN_CO_TRY_ASSIGN(const ReadResponse response, co_await Read(request));
    for (const QueryResult& result : response.results) {
      if (result.rest) {
        break;
      }
      values.push_back(ValueOf(result));
    }
    step = std::clamp<std::size_t>(2 * (values.size() - done), 1, kKeysPerRequestMax);
  }
  co_return values;
}

Task<std::uint64_t> ReadView::Count(KeyspaceId keyspace, ScanBounds bounds) {
  for (std::uint64_t count = 0;;) {
    const Query query{.span = SpanOf(keyspace, bounds.lower, bounds.upper),
                      .content = Query::Content::kCount};
    ReadRequest request{.opens = ReadRequest::Opens::kIfRest};
    request.queries.push_back(query);
    FIRN_CO_TRY_ASSIGN(const ReadResponse response, co_await Read(request));
    const QueryResult& result = response.results.front();
    count += result.count;
    if (!result.rest) {
      co_return count;
    }
    bounds = BoundsOfSpan(*result.rest);
  }
}

Result<std::shared_ptr<ReadView>> ViewFor(const std::shared_ptr<RemoteDatabase>& database,
                                          const Snapshot* snapshot) {
  FIRN_TRY(database->CheckOpen());
  if (snapshot == nullptr) {
    return std::make_shared<ReadView>(database, ReadView::Use::kSingleJob);
  }
  const std::shared_ptr<ReadView>& view = snapshot->handle().remote();
  if (view == nullptr || &view->database() != database.get()) {
    return Error{ErrorCode::kInvalidArgument, "the snapshot belongs to a different database"};
  }
  FIRN_TRY(view->status());
  return view;
}

Task<Values> MultiGetOn(const std::shared_ptr<RemoteDatabase>& database, const Snapshot* snapshot,
                        KeyspaceId keyspace, std::span<const std::string_view> keys,
                        ReadMode mode) {
  if (Mirror* const mirror = snapshot == nullptr ? database->mirror() : nullptr) {
    if (Values values(keys.size()); mirror->GetLatest(keyspace, keys, mode, values)) {
      return ReadyTask<Values>(std::move(values));
    }
  }
  if (snapshot == nullptr && keys.size() == 1) {
    return ReadLatestKey(*database, RequestFor(keyspace, keys, mode));
  }
  return RunOnView<Values>(database, snapshot,
                           [=](ReadView& view) { return view.MultiGet(keyspace, keys, mode); });
}

Task<std::uint64_t> CountOn(const std::shared_ptr<RemoteDatabase>& database, KeyspaceId keyspace,
                            const ScanOptions& range) {
  FIRN_CO_TRY_ASSIGN(const ScanBounds bounds, BoundsOf(range));
  const auto job = [&](ReadView& view) { return view.Count(keyspace, bounds); };
  co_return co_await RunOnView<std::uint64_t>(database, range.snapshot, job);
}

}  // namespace firn::remote
