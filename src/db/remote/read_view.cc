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

}  // namespace

Result<void> ReadView::status() const {
  if (is_inherited()) {
    return Error{ErrorCode::kClosed,
                 "the snapshot, iterator or transaction belongs to the parent of this forked "
                 "process: start a new one"};
  }
  return status_;
}

void ReadView::Open() {
  if (Result<ReadResponse> opened = Read({}); !opened) {
    status_ = std::move(opened).error();
  }
}

Result<ReadResponse> ReadView::Read(ReadRequest request) {
  FIRN_TRY(status());
  if (!has_snapshot_) {
    Result<ReadResponse> first = ReadCurrent(request);
    if (!first || first->snapshot == nullptr || AdoptState(*first)) {
      return first;
    }
    request.hold.clear();
  }
  request.snapshot = snapshot_.get();
  request.can_restart = can_restart_;
  Result<ReadResponse> response = database_->Read(request);
  if (!response && response.error().code == ErrorCode::kSnapshotLost) {
    is_lost_ = true;
  } else if (!response && response.error().code == ErrorCode::kNotFound &&
             !request.queries.empty()) {
    FIRN_TRY_ASSIGN(const bool is_newer_than_snapshot,
                    database_->HasKeyspace(request.queries.front().span.keyspace));
    if (is_newer_than_snapshot) {
      return ReadResponse{.results = std::vector<QueryResult>(request.queries.size())};
    }
  }
  return response;
}

Result<ReadResponse> ReadView::ReadCurrent(ReadRequest& request) {
  FIRN_TRY(database_->CheckOpen());
  if (use_ != Use::kSingleJob) {
    request.opens = ReadRequest::Opens::kAlways;
  }
  if (hold_ != nullptr) {
    hold_->AddTo(request);
  }
  return database_->Read(request);
}

bool ReadView::AdoptState(const ReadResponse& response) {
  const MutexLock lock(adoption_mutex_);
  if (has_snapshot_) {
    return false;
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

Result<std::shared_ptr<const Page>> ReadView::ReadPage(ReadRequest request) {
  FIRN_TRY(status());
  const Query query = request.queries.front();
  const std::uint32_t keyspace = query.span.keyspace.number;
  const Cut start = query.is_reverse ? query.span.upper : query.span.lower;
  std::shared_ptr<const Page> page =
      kept_.FindPage(keyspace, start, !query.is_reverse, query.content == Query::Content::kValues);
  if (page == nullptr) {
    FIRN_TRY_ASSIGN(ReadResponse response, Read(std::move(request)));
    page = std::make_shared<const Page>(PageOf(query, std::move(response)));
    if (use_ == Use::kTransaction) {
      kept_.AddPage(keyspace, page);
    }
  }
  return page;
}

Result<Values> ReadView::MultiGet(const KeyspaceId& keyspace,
                                  std::span<const std::string_view> keys, ReadMode mode) {
  if (use_ != Use::kTransaction) {
    return FetchKeys(keyspace, keys, mode);
  }
  FIRN_TRY(status());
  Values values(keys.size());
  std::vector<std::string_view> unknown;
  std::vector<std::size_t> places;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (!kept_.FindKey(keyspace.number, keys[i], mode, values[i])) {
      unknown.push_back(keys[i]);
      places.push_back(i);
    }
  }
  FIRN_TRY_ASSIGN(Values fetched, FetchKeys(keyspace, unknown, mode));
  kept_.AddKeys(keyspace.number, unknown, fetched, mode);
  for (std::size_t i = 0; i < places.size(); ++i) {
    values[places[i]] = std::move(fetched[i]);
  }
  return values;
}

// A request has at most twice the keys that the last one returned, so that large values do not
// cause the same keys to be sent over and over.
Result<Values> ReadView::FetchKeys(const KeyspaceId& keyspace,
                                   std::span<const std::string_view> keys, ReadMode mode) {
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
    FIRN_TRY_ASSIGN(const ReadResponse response, Read(std::move(request)));
    for (const QueryResult& result : response.results) {
      if (result.rest) {
        break;
      }
      values.push_back(result.entries.empty()
                           ? std::nullopt
                           : std::optional<std::string>(result.entries.front().value));
    }
    step = std::clamp<std::size_t>(2 * (values.size() - done), 1, kKeysPerRequestMax);
  }
  return values;
}

Result<std::uint64_t> ReadView::Count(const KeyspaceId& keyspace, ScanBounds bounds) {
  for (std::uint64_t count = 0;;) {
    const Query query{.span = SpanOf(keyspace, bounds.lower, bounds.upper),
                      .content = Query::Content::kCount};
    FIRN_TRY_ASSIGN(const ReadResponse response,
                    Read({.queries = {query}, .opens = ReadRequest::Opens::kIfRest}));
    const QueryResult& result = response.results.front();
    count += result.count;
    if (!result.rest) {
      return count;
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

}  // namespace firn::remote
