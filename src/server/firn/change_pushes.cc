// SPDX-License-Identifier: Apache-2.0
#include "server/firn/change_pushes.h"

#include <utility>

#include "server/firn/change_pages.h"
#include "server/firn/wire_fields.h"

namespace firn::server {

void ChangePushes::Begin(const FoundChange& change) {
  current_ = &change;
  is_current_encoded_ = false;
  commit_ = ended_commits_;
  if (change.ends_commit) {
    ++ended_commits_;
    revision_ = change.revision;
  }
}

void ChangePushes::AddTo(Share& share, const std::optional<Span>& span) {
  const Span& written = current_->mutation.span;
  const std::optional<Span> part = span ? Intersect(written, *span) : written;
  share.needs_own_read =
      share.needs_own_read || (part && (*part != written || current_->drops_keyspace));
  if (!part || share.needs_own_read) {
    return;
  }
  if (!std::exchange(is_current_encoded_, true)) {
    v1::Change change;
    SetChange(*current_, change);
    change.clear_ends_commit();
    encoded_.push_back({.fields = std::make_shared<const std::string>(change.SerializeAsString()),
                        .commit = commit_});
  }
  share.changes.push_back(static_cast<std::uint32_t>(encoded_.size() - 1));
}

std::uint64_t ChangePushes::Finish(std::uint64_t page_revision) {
  const bool leaves_commit = ended_commits_ > 0 && commit_ == ended_commits_;
  return revision_ = leaves_commit ? revision_ : page_revision;
}

bool ChangePushes::Trim(Share& share) const {
  std::erase_if(share.changes,
                [this](auto index) { return encoded_[index].commit == ended_commits_; });
  return ended_commits_ > 0 && !share.needs_own_read;
}

rpc::Rope ChangePushes::ResponseWith(const Share& share, std::uint64_t cluster_id) const {
  using Response = v1::ChangesResponse;
  constexpr std::size_t kSharedBytesMin = 1'024;
  rpc::Rope response;
  std::string bytes;
  const std::vector<std::uint32_t>& own = share.changes;
  for (std::size_t i = 0; i < own.size(); ++i) {
    const Encoded& change = encoded_[own[i]];
    const bool is_last = i + 1 == own.size() || encoded_[own[i + 1]].commit != change.commit;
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
  AppendField(bytes, wire::Varint<Response::kRevisionFieldNumber>{revision_});
  AppendField(bytes, wire::Varint<Response::kClusterIdFieldNumber>{cluster_id});
  response.Append(rpc::Rope(std::move(bytes)));
  return response;
}

}  // namespace firn::server
