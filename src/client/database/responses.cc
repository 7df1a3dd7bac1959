// SPDX-License-Identifier: Apache-2.0
#include "client/database/responses.h"

#include <algorithm>
#include <cstddef>
#include <protozero/pbf_reader.hpp>
#include <string>

#include "base/check.h"
#include "client/calls/metadata.h"
#include "client/database/fields.h"
#include "client/database/read_validation.h"

namespace firn::client {
namespace {

using protozero::pbf_reader;

constexpr std::uint64_t kSnapshotTimeoutMsMax = 3'600'000;

constexpr std::uint32_t Varint(unsigned field) {
  return protozero::tag_and_type(field, protozero::pbf_wire_type::varint);
}

constexpr std::uint32_t Delimited(unsigned field) {
  return protozero::tag_and_type(field, protozero::pbf_wire_type::length_delimited);
}

std::string_view GetBytes(pbf_reader& message) {
  const protozero::data_view view = message.get_view();
  return {view.data(), view.size()};
}

// protozero's get_bool looks only at the first byte.
bool GetFlag(pbf_reader& message) { return message.get_uint64() != 0; }

Error MalformedResponse(std::string_view problem) {
  return {ErrorCode::kCorruption, "malformed response: " + std::string(problem) +
                                      "; check the member, and any proxy in front of it"};
}

// The Parse functions throw if the encoding is broken.
template <typename Message>
Result<Message> ParseResponse(std::string_view bytes, Message (*parse)(pbf_reader)) try {
  return parse(pbf_reader(bytes.data(), bytes.size()));
} catch (const protozero::exception&) {
  return MalformedResponse("it is not a protobuf message");
}

remote::KeyspaceId ParseKeyspaceId(pbf_reader message) {
  remote::KeyspaceId id;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Delimited(fields::keyspace_id::kName): id.name = GetBytes(message); break;
      case Varint(fields::keyspace_id::kNumber): id.number = message.get_uint32(); break;
      default: message.skip();
    }
  }
  return id;
}

void ParseRange(pbf_reader message, std::string_view& lower,
                std::optional<std::string_view>& upper) {
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Delimited(fields::key_range::kStart): lower = GetBytes(message); break;
      case Delimited(fields::key_range::kEnd): upper = GetBytes(message); break;
      default: message.skip();
    }
  }
}

remote::Span ParseSpan(pbf_reader message) {
  namespace field = fields::span;
  remote::Span span;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Delimited(field::kKeyspace):
        span.keyspace = ParseKeyspaceId(message.get_message());
        break;
      case Delimited(field::kKey):
        span.lower = GetBytes(message);
        span.is_key = true;
        break;
      case Delimited(field::kRange):
        ParseRange(message.get_message(), span.lower, span.upper);
        break;
      default: message.skip();
    }
  }
  return span;
}

remote::Entry ParseEntry(pbf_reader message) {
  remote::Entry entry{.key = "", .value = ""};  // No caller has to expect a null pointer.
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Delimited(fields::entry::kKey): entry.key = GetBytes(message); break;
      case Delimited(fields::entry::kValue): entry.value = GetBytes(message); break;
      case Varint(fields::entry::kExpiresAt): entry.expires_at_ms = message.get_uint64(); break;
      default: message.skip();
    }
  }
  return entry;
}

remote::QueryResult ParseQueryResult(pbf_reader message) {
  namespace field = fields::query_result;
  remote::QueryResult result;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Delimited(field::kEntries):
        result.entries.push_back(ParseEntry(message.get_message()));
        break;
      case Varint(field::kCount): result.count = message.get_uint64(); break;
      case Delimited(field::kRest): result.rest = ParseSpan(message.get_message()); break;
      case Varint(field::kBytes): result.bytes = message.get_uint64(); break;
      default: message.skip();
    }
  }
  return result;
}

remote::ReadPoint ParseReadPoint(pbf_reader message) {
  remote::ReadPoint point;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Varint(fields::read_point::kClusterId): point.cluster_id = message.get_uint64(); break;
      case Varint(fields::read_point::kRevision): point.revision = message.get_uint64(); break;
      case Varint(fields::read_point::kTime): point.time_ms = message.get_uint64(); break;
      default: message.skip();
    }
  }
  return point;
}

void ParseOperation(pbf_reader message, BatchEntry::Kind kind, remote::Mutation& mutation) {
  mutation.kind = kind;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Delimited(fields::operation::kKey): mutation.key = GetBytes(message); break;
      case Delimited(fields::operation::kValue): mutation.value = GetBytes(message); break;
      case Varint(fields::operation::kDelta): mutation.delta = message.get_sint64(); break;
      default: message.skip();
    }
  }
}

// No member sends a merge.
constexpr BatchEntry::Kind kUnknownOperation = BatchEntry::Kind::kMerge;

void ParseMutation(pbf_reader message, remote::Mutation& mutation) {
  namespace field = fields::mutation;
  using Kind = BatchEntry::Kind;
  const auto parse = [&](Kind kind) { ParseOperation(message.get_message(), kind, mutation); };
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Delimited(field::kKeyspace):
        mutation.keyspace = ParseKeyspaceId(message.get_message());
        break;
      case Delimited(field::kPut): parse(Kind::kPut); break;
      case Delimited(field::kDelete): parse(Kind::kDelete); break;
      case Delimited(field::kAdd): parse(Kind::kAdd); break;
      case Delimited(field::kAppend): parse(Kind::kAppend); break;
      case Delimited(field::kDeleteRange):
        mutation.kind = Kind::kDeleteRange;
        ParseRange(message.get_message(), mutation.key, mutation.upper);
        break;
      case Varint(field::kExpireAfter): mutation.expire_after_ms = message.get_uint64(); break;
      case Varint(field::kExpiresAt): mutation.expires_at_ms = message.get_uint64(); break;
      case Varint(field::kNeverExpires): mutation.never_expires = GetFlag(message); break;
      default: message.skip();
    }
  }
}

remote::ChangeRecord ParseChange(pbf_reader message) {
  namespace field = fields::change;
  remote::ChangeRecord change{.mutation = {.kind = kUnknownOperation, .key = "", .value = ""}};
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Varint(field::kRevision): change.revision = message.get_uint64(); break;
      case Delimited(field::kMutation):
        ParseMutation(message.get_message(), change.mutation);
        break;
      case Varint(field::kTime): change.time_ms = message.get_uint64(); break;
      case Varint(field::kEndsCommit): change.ends_commit = GetFlag(message); break;
      case Varint(field::kDropsKeyspace): change.drops_keyspace = GetFlag(message); break;
      default: message.skip();
    }
  }
  return change;
}

remote::ChangePage ParseChanges(pbf_reader message) {
  namespace field = fields::changes_response;
  remote::ChangePage page;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Delimited(field::kChanges):
        page.changes.push_back(ParseChange(message.get_message()));
        break;
      case Varint(field::kRevision): page.revision = message.get_uint64(); break;
      case Varint(field::kClusterId): page.cluster_id = message.get_uint64(); break;
      case Varint(field::kHasMore): page.has_more = GetFlag(message); break;
      default: message.skip();
    }
  }
  return page;
}

DecodedRead ParseRead(pbf_reader message) {
  namespace field = fields::read_response;
  DecodedRead read;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Delimited(field::kResults):
        read.results.push_back(ParseQueryResult(message.get_message()));
        break;
      case Delimited(field::kPoint): read.point = ParseReadPoint(message.get_message()); break;
      case Delimited(field::kSnapshot): read.snapshot = GetBytes(message); break;
      case Varint(field::kSnapshotTimeout):
        read.snapshot_timeout =
            std::chrono::milliseconds(std::min(message.get_uint64(), kSnapshotTimeoutMsMax));
        break;
      case Delimited(field::kChanges): read.changes = ParseChanges(message.get_message()); break;
      case Varint(field::kClockMin): read.clock_min_ms = message.get_uint64(); break;
      case Varint(field::kClockMax): read.clock_max_ms = message.get_uint64(); break;
      default: message.skip();
    }
  }
  return read;
}

void ParseKeyspaceOptions(pbf_reader message, DecodedKeyspace& keyspace) {
  namespace field = fields::keyspace_options;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Varint(field::kExpireAfter): keyspace.expire_after_ms = message.get_uint64(); break;
      case Varint(field::kCompression):
        if (const std::uint64_t codec = message.get_uint64() - 1;
            codec <= static_cast<std::uint64_t>(Compression::kDense)) {
          keyspace.compression = static_cast<Compression>(codec);
        }
        break;
      default: message.skip();
    }
  }
}

DecodedKeyspace ParseKeyspace(pbf_reader message) {
  namespace field = fields::keyspace_info;
  DecodedKeyspace keyspace;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Delimited(field::kId): keyspace.id = ParseKeyspaceId(message.get_message()); break;
      case Delimited(field::kOptions): ParseKeyspaceOptions(message.get_message(), keyspace); break;
      default: message.skip();
    }
  }
  return keyspace;
}

KeyspacePage ParseKeyspaces(pbf_reader message) {
  namespace field = fields::keyspace_response;
  KeyspacePage page;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Delimited(field::kKeyspaces):
        page.keyspaces.push_back(ParseKeyspace(message.get_message()));
        break;
      case Varint(field::kHasMore): page.has_more = GetFlag(message); break;
      default: message.skip();
    }
  }
  return page;
}

DecodedStatus::Member ParseMember(pbf_reader message) {
  DecodedStatus::Member member;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Varint(fields::member::kNodeId): member.node_id = message.get_uint64(); break;
      case Delimited(fields::member::kClientAddress): member.address = GetBytes(message); break;
      default: message.skip();
    }
  }
  return member;
}

DecodedStatus ParseStatus(pbf_reader message) {
  namespace field = fields::status_response;
  DecodedStatus status;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Varint(field::kClusterId): status.cluster_id = message.get_uint64(); break;
      case Varint(field::kOriginId): status.origin_id = message.get_uint64(); break;
      case Varint(field::kNodeId): status.node_id = message.get_uint64(); break;
      case Varint(field::kTerm): status.term = message.get_uint64(); break;
      case Varint(field::kLeaderId): status.leader_id = message.get_uint64(); break;
      case Delimited(field::kMembers):
        status.members.push_back(ParseMember(message.get_message()));
        break;
      default: message.skip();
    }
  }
  return status;
}

// A proxy may send the sums packed or not.
remote::CommitResponse ParseCommitResponse(pbf_reader message) {
  namespace field = fields::commit_response;
  remote::CommitResponse response;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case Varint(field::kRevision): response.revision = message.get_uint64(); break;
      case Varint(field::kSums): response.sums.push_back(message.get_sint64()); break;
      case Delimited(field::kSums):
        for (const std::int64_t sum : message.get_packed_sint64()) {
          response.sums.push_back(sum);
        }
        break;
      default: message.skip();
    }
  }
  return response;
}

std::string_view ParseLogin(pbf_reader message) {
  std::string_view token;
  while (message.next(fields::authenticate_response::kToken,
                      protozero::pbf_wire_type::length_delimited)) {
    token = GetBytes(message);
  }
  return token;
}

Result<void> CheckChangePage(const remote::ChangePage& page, std::uint64_t after_revision) {
  std::uint64_t last = after_revision;
  for (const remote::ChangeRecord& change : page.changes) {
    if (change.revision <= last) {
      return MalformedResponse("its changes are out of order");
    }
    last = change.revision;
    if (change.mutation.kind == kUnknownOperation) {
      return Error{ErrorCode::kUnsupported, "the change at revision " + std::to_string(last) +
                                                " has an unknown operation: upgrade this library"};
    }
  }
  if (page.revision < last || (page.has_more && page.revision == after_revision)) {
    return MalformedResponse("its revision does not advance");
  }
  return {};
}

Result<void> CheckChangesOfRead(const remote::ReadRequest& request, DecodedRead& read) {
  if (read.clock_min_ms > read.clock_max_ms) {
    return MalformedResponse("its clock bounds are reversed");
  }
  if (!read.changes) {
    return {};
  }
  const remote::ChangePage& page = *read.changes;
  if (request.changes == nullptr || page.cluster_id != read.point.cluster_id ||
      page.revision > read.point.revision ||
      (!page.has_more && page.revision != read.point.revision)) {
    return MalformedResponse("its changes are unexpected, or do not end at its point");
  }
  Result<void> checked = CheckChangePage(page, request.changes->revision);
  if (!checked && checked.error().code == ErrorCode::kUnsupported) {
    read.changes.reset();
    return {};
  }
  return checked;
}

}  // namespace

Result<DecodedRead> DecodeRead(std::string_view bytes, const remote::ReadRequest& request) {
  Result<DecodedRead> read = ParseResponse(bytes, ParseRead);
  if (read) {
    if (const char* problem = FindReadProblem(request, read->results, !read->snapshot.empty())) {
      return MalformedResponse(problem);
    }
    FIRN_TRY(CheckChangesOfRead(request, *read));
  }
  return read;
}

remote::CommitResponse DecodeCommitResponse(std::string_view bytes) {
  return ParseResponse(bytes, ParseCommitResponse).value_or(remote::CommitResponse());
}

Result<remote::ChangePage> DecodeChanges(std::string_view bytes, std::uint64_t after_revision) {
  FIRN_TRY_ASSIGN(remote::ChangePage page, ParseResponse(bytes, ParseChanges));
  FIRN_TRY(CheckChangePage(page, after_revision));
  return page;
}

Result<KeyspacePage> DecodeKeyspaces(std::string_view bytes, std::string_view after_name) {
  FIRN_TRY_ASSIGN(KeyspacePage page, ParseResponse(bytes, ParseKeyspaces));
  for (const DecodedKeyspace& keyspace : page.keyspaces) {
    if (keyspace.id.name <= after_name || keyspace.id.number == 0) {
      return MalformedResponse("a keyspace is out of order, or has no number");
    }
    after_name = keyspace.id.name;
  }
  if (page.has_more && page.keyspaces.empty()) {
    return MalformedResponse("the list of keyspaces does not advance");
  }
  return page;
}

Result<DecodedKeyspace> DecodeOpenedKeyspace(std::string_view bytes, std::string_view name) {
  FIRN_TRY_ASSIGN(const KeyspacePage page, DecodeKeyspaces(bytes, ""));
  if (page.keyspaces.size() != 1 || page.keyspaces.front().id.name != name) {
    return MalformedResponse("it lacks the keyspace");
  }
  return page.keyspaces.front();
}

Result<DecodedStatus> DecodeStatus(std::string_view bytes) {
  return ParseResponse(bytes, ParseStatus);
}

Result<std::string_view> DecodeLogin(std::string_view bytes) {
  FIRN_TRY_ASSIGN(const std::string_view token, ParseResponse(bytes, ParseLogin));
  if (token.empty() || !CheckMetadata("token", token)) {
    return MalformedResponse("it has no usable token");
  }
  return token;
}

}  // namespace firn::client
