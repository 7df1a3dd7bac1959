// SPDX-License-Identifier: Apache-2.0
#include "server/firn/read_encoder.h"

#include "replica/state/wall_time.h"
#include "server/firn/wire_fields.h"

namespace firn::server {
namespace {

constexpr int kResultsField = v1::ReadResponse::kResultsFieldNumber;
using CountField = wire::Varint<v1::QueryResult::kCountFieldNumber>;

auto EntryField(std::string_view key, const ValueView& read, UnixTime wall_offset) {
  const auto expires_ms = static_cast<std::uint64_t>(WallTimeOf(read.expires, wall_offset).count());
  return wire::Nested<v1::QueryResult::kEntriesFieldNumber>(
      wire::Bytes<v1::Entry::kKeyFieldNumber>{key},
      wire::Bytes<v1::Entry::kValueFieldNumber>{*read.value},
      wire::Varint<v1::Entry::kRevisionFieldNumber>{read.sequence.value},
      wire::Varint<v1::Entry::kExpiresAtMsFieldNumber>{expires_ms});
}

template <int Number>
auto PointField(std::uint64_t cluster_id, std::uint64_t revision, UnixTime time) {
  return wire::Nested<Number>(
      wire::Varint<v1::ReadPoint::kClusterIdFieldNumber>{cluster_id},
      wire::Varint<v1::ReadPoint::kRevisionFieldNumber>{revision},
      wire::Varint<v1::ReadPoint::kTimeMsFieldNumber>{static_cast<std::uint64_t>(time.count())});
}

}  // namespace

void ReadEncoder::AddKeyResult(const v1::Query& query, const ValueView& read) {
  const CountField count{read.value ? 1U : 0U};
  if (read.value && query.content() != v1::Query::CONTENT_COUNT) {
    AppendField(out_, wire::Nested<kResultsField>(
                          EntryField(query.span().key(), read, wall_offset_), count));
  } else {
    AppendField(out_, wire::Nested<kResultsField>(count));
  }
  CountResult();
  AddCheck(query.span(), count.value);
}

void ReadEncoder::AddEstimate(const RangeEstimate& estimate) {
  const wire::Varint<v1::QueryResult::kBytesFieldNumber> bytes{estimate.bytes};
  AppendField(out_, wire::Nested<kResultsField>(CountField{estimate.entries}, bytes));
  CountResult();
}

void ReadEncoder::AddEntry(std::string_view key, const ValueView& read) {
  AppendField(out_, EntryField(key, read, wall_offset_));
}

void ReadEncoder::EndResult(std::uint64_t count, const v1::Span* rest) {
  AppendField(out_, CountField{count});
  if (rest != nullptr) {
    AppendField(out_, wire::Object<v1::QueryResult::kRestFieldNumber>{*rest});
    has_rest_ = true;
  }
  wire::NestFrom<kResultsField>(result_start_, out_);
  CountResult();
}

void ReadEncoder::CountResult() {
  result_start_ = out_.size();
  ++result_count_;
}

void ReadEncoder::AddCheck(const v1::Span& span, std::uint64_t count) {
  using Check = v1::ReadSet::Check;
  if (has_read_set_) {
    AppendField(checks_, wire::Nested<v1::ReadSet::kChecksFieldNumber>(
                             wire::Object<Check::kSpanFieldNumber>{span},
                             wire::Varint<Check::kCountFieldNumber>{count}));
  }
}

void ReadEncoder::Finish(std::uint64_t revision, UnixTime time) {
  time = WallTimeOf(time, wall_offset_);
  AppendField(out_, PointField<v1::ReadResponse::kPointFieldNumber>(cluster_id_, revision, time));
  if (has_read_set_) {
    const std::size_t start = out_.size();
    AppendField(out_, PointField<v1::ReadSet::kPointFieldNumber>(cluster_id_, revision, time));
    out_ += checks_;
    wire::NestFrom<v1::ReadResponse::kReadSetFieldNumber>(start, out_);
  }
}

}  // namespace firn::server
