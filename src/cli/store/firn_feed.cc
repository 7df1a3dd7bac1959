// SPDX-License-Identifier: Apache-2.0
//
// Follows the changes of firn.v1 with long polls. The revision is the only cursor, so the client's
// retries move on to another member without a gap.
#include <algorithm>
#include <future>
#include <utility>

#include "base/check.h"
#include "cli/store/change_feed.h"
#include "cli/store/client_command.h"
#include "cli/store/cluster_keyspace.h"
#include "cli/store/keyspace_catalog.h"
#include "format/expiry.h"

namespace firn::cli {
namespace {

// Shorter than any attempt of the client, so that only a member that hangs times out.
constexpr std::uint32_t kChangesWaitMs = 400;
// After this long without an answer or a part of one, the feed reports an outage.
constexpr std::chrono::milliseconds kChangesTimeout{5'000};

// Older range deletes name the end of the default keyspace instead of leaving it open.
std::optional<std::string_view> DeletedUpTo(const v1::Mutation& mutation) {
  const v1::KeyRange& range = mutation.delete_range();
  if (range.to_last_key() ||
      (mutation.keyspace().name().empty() && range.end() >= client::kEndOfKeys)) {
    return std::nullopt;
  }
  return range.end();
}

// The result may point into `number`.
Reply<BatchEntry> BatchEntryOf(const v1::Mutation& mutation, std::string& number) {
  using enum BatchEntry::Kind;
  switch (mutation.operation_case()) {
    case v1::Mutation::kPut:
      return BatchEntry{.key = mutation.put().key(),
                        .value = mutation.put().value(),
                        .expires = ExpiryAt(mutation.expires_at_ms())};
    case v1::Mutation::kDelete: return BatchEntry{kDelete, mutation.delete_().key(), {}};
    case v1::Mutation::kDeleteRange:
      return BatchEntry{kDeleteRange, mutation.delete_range().start(), {}, DeletedUpTo(mutation)};
    case v1::Mutation::kAdd:
      number = std::to_string(mutation.add().delta());
      return BatchEntry{kAdd, mutation.add().key(), number};
    case v1::Mutation::kAppend:
      return BatchEntry{kAppend, mutation.append().key(), mutation.append().value()};
    case v1::Mutation::OPERATION_NOT_SET: break;
  }
  return client::Failure{client::FailureKind::kRefused,
                         "the next change is of an unknown kind: upgrade this program"};
}

// The lifetime of an add or an append counts from its commit.
KeyChange KeyChangeOf(const v1::Change& change, const BatchEntry& entry) {
  KeyChange converted{.revision = change.revision(), .entry = entry};
  if (entry.kind == BatchEntry::Kind::kAdd || entry.kind == BatchEntry::Kind::kAppend) {
    const UnixTime written(change.time_ms());
    converted.write_time = TimePointOf(written);
    if (const std::uint64_t lifetime = change.mutation().expire_after_ms(); lifetime != 0) {
      converted.entry.expires = TimePointOf(EndAfter(written, std::chrono::milliseconds(lifetime)));
    }
  }
  return converted;
}

class FirnFeed final : public ChangeFeed {
 public:
  FirnFeed(std::unique_ptr<client::Client> client, std::string node, v1::ChangesRequest request)
      : client_(std::move(client)),
        options_{.endpoint = std::move(node)},
        request_(std::move(request)) {}

  Reply<Done> Poll(std::chrono::milliseconds wait, const Visitor& visit) override {
    if (!page_.valid()) {
      const auto promise = std::make_shared<std::promise<Page>>();
      page_ = promise->get_future();
      client_->Start(request_, options_,
                     [promise](Page page) { promise->set_value(std::move(page)); });
    }
    if (page_.wait_for(wait) != std::future_status::ready) {
      return Done{};
    }
    FIRN_TRY_ASSIGN(const v1::ChangesResponse page, page_.get());
    std::string number;
    for (const v1::Change& change : page.changes()) {
      FIRN_TRY_ASSIGN(const BatchEntry entry, BatchEntryOf(change.mutation(), number));
      if (!visit(KeyChangeOf(change, entry))) {
        return Done{};
      }
      request_.set_after_revision(change.revision());
    }
    request_.set_after_revision(page.revision());
    return Done{};
  }

  Reply<Done> Reconnect() override {
    v1::ChangesRequest probe = request_;
    probe.set_limit(1);
    probe.set_wait_ms(0);
    FIRN_TRY(client_->Call(probe, options_));
    return Done{};
  }

  std::uint64_t next_revision() const override { return request_.after_revision() + 1; }

 private:
  using Page = Reply<v1::ChangesResponse>;

  const std::unique_ptr<client::Client> client_;
  const client::CallOptions options_;
  v1::ChangesRequest request_;
  std::future<Page> page_;  // Valid while a call is in flight.
};

Reply<Done> CheckKeepsChanges(const ClientContext& context) {
  v1::KeyspaceRequest request;
  request.mutable_list();
  FIRN_TRY_ASSIGN(const v1::KeyspaceResponse listed, context.Call(request));
  if (listed.database().keep_changes_for_ms() > 0) {
    return Done{};
  }
  return client::Failure{client::FailureKind::kRefused,
                         "the cluster keeps no changes of firn.v1: run 'firn flush --keep-changes "
                         "1h', or watch etcd's API (--etcd) or a directory (--data)"};
}

}  // namespace

Reply<std::unique_ptr<ChangeFeed>> OpenFirnFeed(const ClientContext& context,
                                                const std::string& keyspace,
                                                const FeedRequest& request) {
  FIRN_TRY(CheckKeepsChanges(context));
  const KeyspaceCatalog catalog{*context.client, context.options};
  FIRN_TRY_ASSIGN(const v1::KeyspaceInfo found,
                  keyspace.empty() ? v1::KeyspaceInfo() : catalog.Find(keyspace));
  FIRN_TRY_ASSIGN(const v1::ReadResponse now, context.Call(v1::ReadRequest()));
  const std::uint64_t first = request.first_revision.value_or(now.point().revision() + 1);
  FIRN_TRY(CheckIsReached(first, now.point().revision()));
  v1::ChangesRequest changes;
  changes.set_after_revision(first - 1);
  changes.set_cluster_id(now.point().cluster_id());
  *changes.mutable_span() = WireSpanOf(found.id(), request.keys);
  changes.set_wait_ms(kChangesWaitMs);

  // The command's own client stops trying other members once all have been unreachable.
  client::ClientOptions options = context.client_options;
  options.timeout = kChangesTimeout;
  options.finishes_transfers = true;
  options.absence_timeout = {};
  FIRN_TRY_ASSIGN(auto patient, AsReply(client::Client::Make(options)));
  return std::unique_ptr<ChangeFeed>(
      std::make_unique<FirnFeed>(std::move(patient), context.options.endpoint, std::move(changes)));
}

}  // namespace firn::cli
