// SPDX-License-Identifier: Apache-2.0
#include "client/database/read_validation.h"

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace firn::client {
namespace {

bool SpanContains(const remote::Span& span, std::string_view key) {
  return span.is_key ? key == span.lower : key >= span.lower && (!span.upper || key < *span.upper);
}

bool HasSameBounds(const remote::Span& a, const remote::Span& b) {
  return a.lower == b.lower && (a.is_key || a.upper == b.upper);
}

// A rest is the whole span, or the end of a range in the query's direction.
bool IsRestOf(const remote::Query& query, const remote::Span& rest) {
  const remote::Span& span = query.span;
  if (rest.keyspace.name != span.keyspace.name || rest.keyspace.number != span.keyspace.number ||
      rest.is_key != span.is_key) {
    return false;
  }
  if (span.is_key || HasSameBounds(span, rest)) {
    return HasSameBounds(span, rest);
  }
  if (query.is_reverse) {
    return rest.lower == span.lower && rest.upper && SpanContains(span, *rest.upper);
  }
  return rest.upper == span.upper && (SpanContains(span, rest.lower) || rest.lower == span.upper);
}

const char* FindResultProblem(const remote::Query& query, const remote::QueryResult& result) {
  using enum remote::Query::Content;
  const auto& entries = result.entries;
  const bool has_entries = query.content == kValues || query.content == kKeys;
  if (entries.size() != (has_entries ? result.count : 0) ||
      (query.content != kEstimate && query.limit != 0 && result.count > query.limit)) {
    return "a result has the wrong number of entries";
  }
  if (result.rest && !IsRestOf(query, *result.rest)) {
    return "a rest is not part of its span";
  }
  if (entries.empty()) {
    return nullptr;
  }
  const auto is_misordered = [&query](const remote::Entry& a, const remote::Entry& b) {
    return query.is_reverse ? a.key <= b.key : a.key >= b.key;
  };
  if (std::ranges::adjacent_find(entries, is_misordered) != entries.end()) {
    return "its keys are out of order";
  }
  if (!SpanContains(query.span, entries.front().key) ||
      !SpanContains(query.span, entries.back().key) ||
      (result.rest && SpanContains(*result.rest, entries.back().key))) {
    return "a key is outside the part of the span that was read";
  }
  return nullptr;
}

}  // namespace

const char* FindReadProblem(const remote::ReadRequest& request,
                            std::span<const remote::QueryResult> results, bool opens_snapshot) {
  if (results.size() != request.queries.size()) {
    return "it does not have one result for each query";
  }
  bool has_rest = false;
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (const char* problem = FindResultProblem(request.queries[i], results[i])) {
      return problem;
    }
    has_rest = has_rest || results[i].rest;
  }
  if (has_rest && results[0].rest &&
      (results[0].count == 0 || HasSameBounds(request.queries[0].span, *results[0].rest))) {
    return "the first query has made no progress";
  }
  using enum remote::ReadRequest::Opens;
  const bool needs_snapshot = request.snapshot == nullptr &&
                              (request.opens == kAlways || (request.opens == kIfRest && has_rest));
  return needs_snapshot == opens_snapshot ? nullptr : "a snapshot is missing or unexpected";
}

}  // namespace firn::client
