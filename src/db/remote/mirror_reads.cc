// SPDX-License-Identifier: Apache-2.0
#include "db/remote/mirror_reads.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/remote/spans.h"

namespace firn::remote {
namespace {

// A page is a copy, and an event loop may be waiting. Unlike a member's, it costs no round trip.
constexpr std::size_t kLocalPageBytesMax = 256 << 10;

// Collects the bytes of a response in one buffer, which may move until the last query has run.
class LocalResponse {
 public:
  LocalResponse(const MirrorRows& rows, const ExpiryRule& rule, std::size_t page_bytes)
      : rows_(rows),
        rule_(rule),
        page_bytes_(std::min(page_bytes != 0 ? page_bytes : SIZE_MAX, kLocalPageBytesMax)) {}

  // Returns false at a key whose expiry is in doubt.
  Result<bool> Run(const Query& query) {
    const ReadMode mode =
        query.content == Query::Content::kValues ? ReadMode::kValues : ReadMode::kKeysOnly;
    results_.push_back({.query = &query});
    if (query.span.is_key) {
      FIRN_TRY_ASSIGN(const MirrorRows::Row row, rows_.Get(query.span.lower, mode));
      if (row.value) {
        Add({query.span.lower, *row.value, row.expires_at_ms});
      }
    } else {
      FIRN_TRY(rows_.Scan(BoundsOfSpan(query.span), query.is_reverse, mode,
                          [this](const Entry& entry, std::uint64_t) { return Add(entry); }));
    }
    return !has_doubt_;
  }

  ReadResponse Finish(ServedKeys* served) {
    ReadResponse response{.buffer = std::make_shared<const std::string>(std::move(bytes_))};
    std::string_view bytes = *response.buffer;
    const auto take = [&bytes](std::size_t size) {
      return std::exchange(bytes, bytes.substr(size)).substr(0, size);
    };
    response.results.reserve(results_.size());
    for (auto sizes = sizes_.begin(); const PartialResult& own : results_) {
      QueryResult& result = response.results.emplace_back();
      result.count = own.count;
      result.entries.resize(own.query->content == Query::Content::kCount ? 0 : own.count);
      for (Entry& entry : result.entries) {
        entry = {take(sizes->key), take(sizes->value), sizes->expires_at_ms};
        ++sizes;
      }
      Span covered = own.query->span;
      if (own.cut_bytes) {
        const std::string_view cut = take(*own.cut_bytes);
        Span& rest = result.rest.emplace(covered);
        (own.query->is_reverse ? covered : rest).lower = cut;
        (own.query->is_reverse ? rest : covered).upper = cut;
      }
      if (served != nullptr) {
        served->keys.AddRange(BoundsOfSpan(covered));
        served->earliest_expiry_ms = std::min(served->earliest_expiry_ms, earliest_expiry_ms_);
      }
    }
    return response;
  }

 private:
  struct PartialResult {
    const Query* query = nullptr;
    std::uint64_t count = 0;
    std::optional<std::size_t> cut_bytes{};  // The bound of the rest follows the entries.
  };
  struct EntrySizes {
    std::size_t key;
    std::size_t value;
    std::uint64_t expires_at_ms;
  };

  // Returns whether the scan goes on.
  bool Add(const Entry& entry) {
    PartialResult& result = results_.back();
    const Query& query = *result.query;
    if (result.count > 0 && (result.count == query.limit || bytes_.size() >= page_bytes_)) {
      const std::size_t before = bytes_.size();
      bytes_.append(entry.key).append(query.is_reverse ? 1 : 0, '\0');
      result.cut_bytes = bytes_.size() - before;
      return false;
    }
    if (rule_.Hides(entry.expires_at_ms)) {
      return true;
    }
    has_doubt_ = rule_.Doubts(entry.expires_at_ms);
    if (entry.expires_at_ms != 0) {
      earliest_expiry_ms_ = std::min(earliest_expiry_ms_, entry.expires_at_ms);
    }
    ++result.count;
    if (query.content != Query::Content::kCount) {
      bytes_.append(entry.key).append(entry.value);
      sizes_.push_back({entry.key.size(), entry.value.size(), entry.expires_at_ms});
    }
    return !has_doubt_;
  }

  const MirrorRows& rows_;
  const ExpiryRule rule_;
  const std::size_t page_bytes_;
  std::string bytes_;
  std::vector<PartialResult> results_;
  std::vector<EntrySizes> sizes_;
  std::uint64_t earliest_expiry_ms_ = UINT64_MAX;
  bool has_doubt_ = false;
};

// Returns nullopt if a row is newer than `version`.
Result<std::optional<std::uint64_t>> CountRowsUpTo(const MirrorRows& rows, const ScanBounds& range,
                                                   std::uint64_t version) {
  std::optional<std::uint64_t> count = 0;
  FIRN_TRY(rows.Scan(range, /*is_reverse=*/false, ReadMode::kKeysOnly,
                     [&](const Entry&, std::uint64_t written_in) {
                       count = written_in <= version ? std::optional(*count + 1) : std::nullopt;
                       return count.has_value();
                     }));
  return count;
}

}  // namespace

Result<std::optional<ReadResponse>> ReadFromRows(const MirrorRows& rows, const ReadRequest& request,
                                                 const ExpiryRule& rule, ServedKeys* served) {
  LocalResponse response(rows, rule, request.page_bytes);
  for (const Query& query : request.queries) {
    FIRN_TRY_ASSIGN(const bool is_answered, response.Run(query));
    if (!is_answered) {
      return std::optional<ReadResponse>();
    }
  }
  return std::optional(response.Finish(served));
}

// As on a member, an update or a phantom is a newer row, and a delete lowers the count.
Result<bool> AreUnchanged(const ServedKeys& served, const MirrorRows& earlier,
                          const MirrorRows& later, std::uint64_t time_ms) {
  if (served.earliest_expiry_ms <= time_ms) {
    return false;
  }
  if (earlier.version() == later.version()) {
    return true;
  }
  for (const ScanBounds& range : served.keys.RangesIn({})) {
    FIRN_TRY_ASSIGN(const auto before, CountRowsUpTo(earlier, range, earlier.version()));
    FIRN_TRY_ASSIGN(const auto after, CountRowsUpTo(later, range, earlier.version()));
    if (before != after) {
      return false;
    }
  }
  return true;
}

}  // namespace firn::remote
