// SPDX-License-Identifier: Apache-2.0
#include "server/firn/query_reader.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "format/keyspace.h"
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

// What a key and its value count towards that limit.
std::size_t ChargedBytes(const v1::Query& query, std::size_t bytes) {
  constexpr std::size_t kEntryBytes = 32;
  return query.content() == v1::Query::CONTENT_COUNT ? 0 : bytes + kEntryBytes;
}

// The next query is the first one without a result.
class QueryReader {
 public:
  QueryReader(const QuerySetup& setup, ReadEncoder& response)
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
      return OverLimit(Limit::kResponseSize, "the read exceeds the limit of " + DescribeLimit() +
                                                 "; set allow_partial, or split it");
    }
    for (int i = next(); i < request_.queries_size(); ++i) {
      response_.EndResult(0, &request_.queries(i).span());
    }
    response_.Finish(setup_.view.revision(), time_);
    setup_.limits.reserve(response_.size());
    return std::nullopt;
  }

 private:
  enum class Stop : std::uint8_t { kNone, kBytes, kKeys, kTime, kMemory };

  static constexpr std::uint64_t kKeysPerClockRead = 1'024;

  int next() const { return response_.result_count(); }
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
    bytes_ += ChargedBytes(query, bytes);
    if (++keys_ > kReadKeysMax) {
      stop_ = Stop::kKeys;
    } else if (keys_ > 1 && bytes_ > bytes_max_) {
      stop_ = Stop::kBytes;
    } else if (!setup_.limits.reserve(bytes_)) {
      stop_ = Stop::kMemory;
    }
    return keys_ % kKeysPerClockRead == 0 ? MayContinue() : stop_ == Stop::kNone;
  }

  // Reads the next key, and some of those that follow it.
  Result<void> ReadKeys() {
    constexpr std::size_t kUnreservedBytes = std::size_t{1} << 20;
    constexpr int kKeysAtOnce = 1'024;
    const ReadMode mode = ModeOfQuery(request_.queries(next()));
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
      const v1::Query& query = request_.queries(next());
      const TracedRead read = std::move(reads[i]);  // Frees each value once it is encoded.
      if (!read.value || Admit(query, query.span().key().size() + read.value->size())) {
        response_.AddKeyResult(query, ValueView::Of(read));
      }
    }
    return {};
  }

  Result<void> ReadRange(const v1::Query& query) {
    const Span& span = next_spans().front();
    std::uint64_t count = 0;
    SpanCursor rows =
        setup_.view.Scan(span, {.reverse = query.reverse(), .mode = ModeOfQuery(query)});
    for (; rows.valid(); rows.Next()) {
      const std::string_view key = rows.key();
      const std::string_view value = rows.value();
      const bool is_read = Admit(query, key.size() + value.size());
      count += is_read ? 1 : 0;
      if (is_read && query.content() != v1::Query::CONTENT_COUNT) {
        response_.AddEntry(key, {value, {rows.revision()}, rows.expires().value_or(UnixTime{0})});
      }
      if (!is_read || count == query.limit()) {
        const bool is_in_lower_part = is_read != query.reverse();
        Split(query, span, std::string(key).append(is_in_lower_part ? 1 : 0, '\0'), count);
        return {};
      }
    }
    response_.EndResult(count);
    response_.AddCheck(query.span(), count);
    return rows.status();
  }

  // Ends the result, and divides the span at `bound` into the check and the rest.
  void Split(const v1::Query& query, const Span& span, std::string_view bound,
             std::uint64_t count) {
    if (count == 0) {
      return response_.EndResult(0, &query.span());
    }
    const Span lower = Span::Range(span.keyspace, span.start, bound);
    const Span upper = Span::Range(span.keyspace, bound, span.end);
    v1::Span checked = query.span();
    v1::Span rest = query.span();
    SetRange(query.reverse() ? upper : lower, *checked.mutable_range());
    SetRange(query.reverse() ? lower : upper, *rest.mutable_range());
    response_.EndResult(count, &rest);
    response_.AddCheck(checked, count);
    bytes_ += 2 * bound.size();
  }

  Result<void> Estimate() {
    FIRN_TRY_ASSIGN(const RangeEstimate estimate, setup_.view.Estimate(next_spans().front()));
    response_.AddEstimate(estimate);
    return {};
  }

  const QuerySetup& setup_;
  const v1::ReadRequest& request_;
  ReadEncoder& response_;
  const std::size_t bytes_max_ = ResultBytesMax(request_, setup_.limits.configured);
  const std::chrono::nanoseconds deadline_ =
      setup_.clock.Now() + (request_.allow_partial() ? kPartialReadTimeMax : kReadTimeMax);
  const UnixTime time_ = setup_.view.time();
  std::size_t bytes_ = 0;
  std::uint64_t keys_ = 0;
  Stop stop_ = Stop::kNone;
};

}  // namespace

std::optional<RpcError> ReadQueries(const QuerySetup& setup, ReadEncoder& response) {
  return QueryReader(setup, response).Run();
}

bool AreFewKeys(const v1::ReadRequest& request, std::span<const Span> spans) {
  return spans.size() <= CachedReads::kKeysMax &&
         std::ranges::all_of(request.queries(), IsPointQuery) &&
         std::ranges::none_of(spans, IsKeyUnderMark);
}

void AddQueryKeys(const v1::ReadRequest& request, std::span<const Span> spans, CachedReads& reads) {
  for (int i = 0; const Span& key : spans) {
    reads.AddKey(key.start, ModeOfQuery(request.queries(i++)),
                 key.keyspace == kDefaultKeyspace ? std::string() : KeyspacePrefix(key.keyspace));
  }
}

bool EncodeQueries(const v1::ReadRequest& request, const CachedReads& reads,
                   const ReadLimits& limits, ReadEncoder& response) {
  constexpr std::size_t kPointBytes = 32;
  std::size_t bytes = 0;
  for (std::size_t i = 0; const v1::Query& query : request.queries()) {
    if (const std::optional<std::string_view> value = reads[i++].value) {
      bytes += ChargedBytes(query, query.span().key().size() + value->size());
    }
  }
  if (bytes > ResultBytesMax(request, limits.configured)) {
    return false;
  }
  if (limits.reserve(bytes)) {
    response.Reserve(bytes + kPointBytes);
    for (std::size_t i = 0; const v1::Query& query : request.queries()) {
      response.AddKeyResult(query, reads[i++]);
    }
    response.Finish(reads.sequence().value, reads.time());
    limits.reserve(response.size());
  }
  return true;
}

}  // namespace firn::server
