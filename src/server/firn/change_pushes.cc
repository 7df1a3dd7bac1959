// SPDX-License-Identifier: Apache-2.0
#include "server/firn/change_pushes.h"

#include <algorithm>
#include <utility>

#include "server/firn/change_pages.h"
#include "server/firn/wire_fields.h"

namespace firn::server {

void ChangePushes::Begin(const FoundChange& change) {
  current_ = &change;
  whole_.reset();
  commit_ = ended_commits_;
  ended_commits_ += change.ends_commit ? 1 : 0;
}

bool ChangePushes::AddTo(Share& share, const std::optional<Span>& span) {
  const Span& written = current_->mutation.span;
  const std::optional<Span> part = span ? Intersect(written, *span) : written;
  if (!part) {
    return false;
  }
  if (*part == written && !whole_) {
    whole_ = Encode(written);
  }
  share.push_back(*part == written && whole_ ? *whole_ : Encode(*part));
  return true;
}

std::uint32_t ChangePushes::Encode(const Span& span) {
  FoundChange found = *current_;
  found.mutation.span = span;
  found.ends_commit = false;
  v1::Change change;
  SetChange(found, change);
  encoded_.push_back({.fields = std::make_shared<const std::string>(change.SerializeAsString()),
                      .commit = commit_,
                      .drops_keyspace = found.drops_keyspace});
  return static_cast<std::uint32_t>(encoded_.size() - 1);
}

bool ChangePushes::CanPush(const Share& share) const {
  return encoded_[share.back()].commit < ended_commits_ &&
         std::ranges::none_of(share, [this](auto index) { return encoded_[index].drops_keyspace; });
}

rpc::Rope ChangePushes::ResponseWith(const Share& share, std::uint64_t revision,
                                     std::uint64_t cluster_id) const {
  using Response = v1::ChangesResponse;
  constexpr std::size_t kSharedBytesMin = 1'024;
  rpc::Rope response;
  std::string bytes;
  for (std::size_t i = 0; i < share.size(); ++i) {
    const Encoded& change = encoded_[share[i]];
    const bool is_last = i + 1 == share.size() || encoded_[share[i + 1]].commit != change.commit;
    const wire::Varint<v1::Change::kEndsCommitFieldNumber> ends_commit{is_last ? 1U : 0U};
    AppendField(bytes, wire::Head<Response::kChangesFieldNumber>{change.fields->size() +
                                                                 ends_commit.size()});
    if (change.fields->size() < kSharedBytesMin) {
      bytes += *change.fields;
    } else {
      response.Append(rpc::Rope(std::exchange(bytes, {})));
      response.AppendShared(change.fields);
    }
    AppendField(bytes, ends_commit);
  }
  AppendField(bytes, wire::Varint<Response::kRevisionFieldNumber>{revision});
  AppendField(bytes, wire::Varint<Response::kClusterIdFieldNumber>{cluster_id});
  response.Append(rpc::Rope(std::move(bytes)));
  return response;
}

}  // namespace firn::server
