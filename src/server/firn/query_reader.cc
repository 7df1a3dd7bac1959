// SPDX-License-Identifier: Apache-2.0
#include "server/firn/query_reader.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "limits/limit.h"
#include "server/firn/span_messages.h"

namespace firn::server {
namespace {

bool IsPointQuery(const v1::Query& query) {
  return query.span().has_key() && query.content() != v1::Query::CONTENT_ESTIMATE;
}

ReadMode ModeOfQuery(const v1::Query& query) {
  return query.content() == v1::Query::CONTENT_VALUES ? ReadMode::kValues : ReadMode::kKeysOnly;
}

std::size_t ResultBytesMax(const v1::ReadRequest& request, const Limits& limits) {
  const std::size_t page = request.page_bytes() == 0 ? SIZE_MAX : request.page_bytes();
  return request.allow_partial() ? std::min(page, limits.page_bytes_max) : limits.batch_bytes_max;
}

// The next query is the first one without a result.
class QueryReader {
 public:
  QueryReader(const QuerySetup& setup, v1::ReadResponse& response)
      : setup_(setup), request_(setup.request), response_(response) {}

  std::optional<RpcError> Run() {
    while (stop_ == Stop::kNone && next() < request_.queries_size() &&
           (next() == 0 || MayContinue())) {
      const v1::Query& query = request_.queries(next());
      const Result<void> read = IsPointQuery(query)                              ? ReadKeys()
                                : query.content() == v1::Query::CONTENT_ESTIMATE ? Estimate()
                                                                                 : ReadRange(query);
      if (!read) {
        return RpcErrorOf(read.error());
      }
    }
    if (stop_ == Stop::kMemory) {
      return std::nullopt;
    }
    if (stop_ != Stop::kNone && !request_.allow_partial()) {
      NoteLimitReached(Limit::kResponseSize);
      return InvalidRequest("the read exceeds the limit of " + DescribeLimit() +
                            "; set allow_partial, or split it");
    }
    for (int i = next(); i < request_.queries_size(); ++i) {
      *response_.add_results()->mutable_rest() = request_.queries(i).span();
    }
    setup_.limits.reserve(response_.ByteSizeLong());
    return std::nullopt;
  }

 private:
  enum class Stop : std::uint8_t { kNone, kBytes, kKeys, kTime, kMemory };

  static constexpr std::size_t kEntryBytes = 32;  // Besides the key and the value.
  static constexpr std::uint64_t kKeysPerClockRead = 1'024;

  int next() const { return response_.results_size(); }
  std::span<const Span> next_spans() const {
    return setup_.spans.subspan(static_cast<std::size_t>(next()));
  }

  std::string DescribeLimit() const {
    return stop_ == Stop::kBytes  ? std::to_string(bytes_max_) + " bytes"
           : stop_ == Stop::kKeys ? std::to_string(kReadKeysMax) + " keys"
                                  : std::to_string(kReadTimeMax.count()) + " seconds";
  }

  bool MayContinue() {
    if (stop_ == Stop::kNone && setup_.clock.Now() > deadline_) {
      stop_ = Stop::kTime;
    }
    return stop_ == Stop::kNone;
  }

  // Accounts for one key. The first always fits.
  bool Admit(const v1::Query& query, std::size_t bytes) {
    bytes_ += query.content() == v1::Query::CONTENT_COUNT ? 0 : bytes + kEntryBytes;
    if (++keys_ > kReadKeysMax) {
      stop_ = Stop::kKeys;
    } else if (keys_ > 1 && bytes_ > bytes_max_) {
      stop_ = Stop::kBytes;
    } else if (!setup_.limits.reserve(bytes_)) {
      stop_ = Stop::kMemory;
    }
    return keys_ % kKeysPerClockRead == 0 ? MayContinue() : stop_ == Stop::kNone;
  }

  static void AddEntry(const v1::Query& query, std::string_view key, TracedRead read,
                       v1::QueryResult& result) {
    result.set_count(result.count() + 1);
    if (query.content() != v1::Query::CONTENT_COUNT) {
      v1::Entry& entry = *result.add_entries();
      entry.set_key(key.data(), key.size());
      entry.set_value(*std::move(read.value));
      entry.set_revision(read.sequence.value);
      entry.set_expires_at_ms(static_cast<std::uint64_t>(read.trace.expires.count()));
    }
  }

  void AddCheck(const v1::Span& span, std::uint64_t count) {
    if (!request_.omit_read_set()) {
      v1::ReadSet::Check& check = *response_.mutable_read_set()->add_checks();
      *check.mutable_span() = span;
      check.set_count(count);
    }
  }

  // Reads the next key, and some of those that follow it.
  Result<void> ReadKeys() {
    constexpr std::size_t kUnreservedBytes = std::size_t{1} << 20;
    constexpr int kKeysAtOnce = 1'024;
    const ReadMode mode = ModeOfQuery(request_.queries(next()));
    if (setup_.stays_in_memory) {
      return ReadCachedKey(next_spans().front(), mode);
    }
    const auto first = request_.queries().begin() + next();
    const auto last =
        std::find_if(first, first + std::min(kKeysAtOnce, request_.queries_size() - next()),
                     [mode](const v1::Query& query) {
                       return !IsPointQuery(query) || ModeOfQuery(query) != mode;
                     });
    const std::size_t step =
        std::min(kUnreservedBytes + bytes_, bytes_max_ - std::min(bytes_, bytes_max_));
    FIRN_TRY_ASSIGN(std::vector<TracedRead> reads,
                    setup_.view.MultiGet(next_spans().first(static_cast<std::size_t>(last - first)),
                                         step, mode));
    for (std::size_t i = 0; i < reads.size() && stop_ == Stop::kNone; ++i) {
      AddKeyResult(std::move(reads[i]));
    }
    return {};
  }

  Result<void> ReadCachedKey(const Span& key, ReadMode mode) {
    const StoreView& view = setup_.view;
    FIRN_TRY_ASSIGN(
        std::optional<TracedRead> read,
        view.engine().GetInMemory(StoredKeyOf(key.keyspace, key.start), &view.snapshot(), mode));
    if (!read) {
      return Error{ErrorCode::kBusy, "the key is not cached"};
    }
    AddKeyResult(*std::move(read));
    return {};
  }

  void AddKeyResult(TracedRead read) {
    const v1::Query& query = request_.queries(next());
    const std::string& key = query.span().key();
    if (read.value && !Admit(query, key.size() + read.value->size())) {
      return;
    }
    v1::QueryResult& result = *response_.add_results();
    if (read.value) {
      AddEntry(query, key, std::move(read), result);
    }
    AddCheck(query.span(), result.count());
  }

  Result<void> ReadRange(const v1::Query& query) {
    const Span& span = next_spans().front();
    v1::QueryResult& result = *response_.add_results();
    SpanCursor rows =
        setup_.view.Scan(span, {.reverse = query.reverse(), .mode = ModeOfQuery(query)});
    for (; rows.valid(); rows.Next()) {
      const std::string_view key = rows.key();
      const std::string_view value = rows.value();
      const bool is_read = Admit(query, key.size() + value.size());
      if (is_read) {
        AddEntry(query, key,
                 {.value = std::string(value),
                  .sequence = {rows.revision()},
                  .trace = {.expires = rows.expires().value_or(UnixTime{0})}},
                 result);
      }
      if (!is_read || result.count() == query.limit()) {
        const bool is_in_lower_part = is_read != query.reverse();
        Split(query, span, std::string(key).append(is_in_lower_part ? 1 : 0, '\0'), result);
        return {};
      }
    }
    AddCheck(query.span(), result.count());
    return rows.status();
  }

  // Divides the span at `bound` into the check and the rest.
  void Split(const v1::Query& query, const Span& span, std::string_view bound,
             v1::QueryResult& result) {
    v1::Span& rest = *result.mutable_rest();
    rest = query.span();
    if (result.count() == 0) {
      return;
    }
    const Span lower = Span::Range(span.keyspace, span.start, bound);
    const Span upper = Span::Range(span.keyspace, bound, span.end);
    v1::Span checked = query.span();
    SetRange(query.reverse() ? upper : lower, *checked.mutable_range());
    SetRange(query.reverse() ? lower : upper, *rest.mutable_range());
    AddCheck(checked, result.count());
    bytes_ += 2 * bound.size();
  }

  Result<void> Estimate() {
    FIRN_TRY_ASSIGN(const RangeEstimate estimate, setup_.view.Estimate(next_spans().front()));
    v1::QueryResult& result = *response_.add_results();
    result.set_count(estimate.entries);
    result.set_bytes(estimate.bytes);
    return {};
  }

  const QuerySetup& setup_;
  const v1::ReadRequest& request_;
  v1::ReadResponse& response_;
  const std::size_t bytes_max_ = ResultBytesMax(request_, setup_.limits.configured);
  const std::chrono::nanoseconds deadline_ =
      setup_.clock.Now() + (request_.allow_partial() ? kPartialReadTimeMax : kReadTimeMax);
  std::size_t bytes_ = 0;
  std::uint64_t keys_ = 0;
  Stop stop_ = Stop::kNone;
};

}  // namespace

bool AreFewKeys(const v1::ReadRequest& request, std::span<const Span> spans) {
  constexpr std::size_t kFewKeys = 16;
  return spans.size() <= kFewKeys && std::ranges::all_of(request.queries(), IsPointQuery) &&
         std::ranges::none_of(spans, IsKeyUnderMark);
}

std::optional<RpcError> ReadQueries(const QuerySetup& setup, v1::ReadResponse& response) {
  v1::ReadPoint& point = *response.mutable_point();
  point.set_cluster_id(setup.cluster_id);
  point.set_revision(setup.view.revision());
  point.set_time_ms(static_cast<std::uint64_t>(setup.view.time().count()));
  if (!setup.request.omit_read_set()) {
    *response.mutable_read_set()->mutable_point() = point;
  }
  return QueryReader(setup, response).Run();
}

}  // namespace firn::server
