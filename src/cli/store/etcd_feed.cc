// SPDX-License-Identifier: Apache-2.0
//
// Follows a watch of etcd's API. A response holds whole revisions, so a new watch from the revision
// after the last response repeats nothing and misses nothing.
#include <algorithm>
#include <future>
#include <utility>

#include "base/check.h"
#include "base/clock.h"
#include "cli/store/change_feed.h"
#include "cli/store/etcd_connection.h"
#include "cli/store/etcd_range.h"
#include "etcd/rpc.pb.h"

namespace firn::cli {
namespace {

// A watch may be silent for ever, so pings find a member that has hung or lost its network.
constexpr std::chrono::seconds kPingInterval{5};
constexpr std::chrono::hours kWatchSilenceMax{24 * 365};

KeyChange ChangeOf(const mvccpb::Event& event) {
  const bool is_delete = event.type() == mvccpb::Event::DELETE;
  return {.revision = static_cast<std::uint64_t>(event.kv().mod_revision()),
          .entry = {.kind = is_delete ? BatchEntry::Kind::kDelete : BatchEntry::Kind::kPut,
                    .key = event.kv().key(),
                    .value = event.kv().value()},
          .lease = event.kv().lease()};
}

class EtcdFeed final : public ChangeFeed {
 public:
  EtcdFeed(EtcdConnector connect, const FeedRequest& request)
      : connect_(std::move(connect)), keys_(request.keys), next_(request.first_revision) {}

  Reply<Done> Poll(std::chrono::milliseconds wait, const Visitor& visit) override {
    if (!stream_->Await(wait)) {
      return CheckIsAlive();
    }
    FIRN_TRY_ASSIGN(const etcdserverpb::WatchResponse response, ReadResponse());
    if (response.events().empty() && !response.created()) {  // Reports progress.
      next_ = std::max(*next_, static_cast<std::uint64_t>(response.header().revision()) + 1);
    }
    for (const mvccpb::Event& event : response.events()) {
      const KeyChange change = ChangeOf(event);
      if (!visit(change)) {
        next_ = change.revision;
        break;
      }
      next_ = change.revision + 1;
    }
    return Done{};
  }

  Reply<Done> Reconnect() override {
    stream_.reset();
    ping_ = {};
    FIRN_TRY_ASSIGN(etcd_, connect_(attempts_++));
    FIRN_TRY(CheckHistory());
    etcdserverpb::WatchRequest request;
    etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
    SetEtcdRange(create, keys_);
    create.set_start_revision(static_cast<std::int64_t>(*next_));
    create.set_progress_notify(true);
    stream_ = etcd_->OpenStream("/etcdserverpb.Watch/Watch", request, kWatchSilenceMax,
                                /*needs_leader=*/true);
    pinged_at_ = clock_.Now();
    return Done{};
  }

  std::uint64_t next_revision() const override { return *next_; }

 private:
  // A watch in the future, or on another cluster, would wait or go on in silence.
  Reply<Done> CheckHistory() {
    etcdserverpb::RangeRequest request;
    request.set_key(keys_.start.empty() ? std::string(1, '\0') : keys_.start);
    request.set_count_only(true);
    FIRN_TRY_ASSIGN(const auto read,
                    etcd_->Read<etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range", request));
    const std::uint64_t cluster = read.header().cluster_id();
    if (cluster_.value_or(cluster) != cluster) {
      return client::Failure{client::FailureKind::kScanExpired,
                             "cluster " + ClusterName(cluster) + " has replaced cluster " +
                                 ClusterName(*cluster_) + ", and has other revisions"};
    }
    cluster_ = cluster;
    const auto last = static_cast<std::uint64_t>(read.header().revision());
    next_ = next_.value_or(last + 1);
    return CheckIsReached(*next_, last);
  }

  Reply<Done> CheckIsAlive() {
    if (!ping_.valid() && clock_.Now() - pinged_at_ >= kPingInterval) {
      pinged_at_ = clock_.Now();
      ping_ = etcd_->Ping(stream_->endpoint());
    }
    if (ping_.valid() && ping_.wait_for(std::chrono::seconds(0)) == std::future_status::ready &&
        !ping_.get()) {
      return Unavailable("does not respond");
    }
    return Done{};
  }

  // Whatever has broken the stream, the read of Reconnect finds out whether it lasts.
  Reply<etcdserverpb::WatchResponse> ReadResponse() {
    etcdserverpb::WatchResponse response;
    const Reply<bool> has_response = stream_->Read(response);
    if (!has_response) {
      return client::Failure{client::FailureKind::kUnavailable, has_response.error().context};
    }
    if (!*has_response) {
      return Unavailable("has ended the stream");
    }
    if (response.compact_revision() > 0) {
      return client::Failure{
          client::FailureKind::kScanExpired,
          "the history is compacted up to revision " + std::to_string(response.compact_revision()) +
              ", so the changes from revision " + std::to_string(*next_) + " to there are gone"};
    }
    if (response.canceled()) {
      return client::Failure{
          client::FailureKind::kRefused,
          stream_->endpoint() + ": has canceled the watch: " + response.cancel_reason()};
    }
    return response;
  }

  client::Failure Unavailable(const std::string& why) const {
    return {client::FailureKind::kUnavailable, stream_->endpoint() + ": " + why};
  }

  const EtcdConnector connect_;
  const KeySpan keys_;
  const MonotonicClock clock_{};
  std::optional<std::uint64_t> next_;
  std::optional<std::uint64_t> cluster_;
  std::size_t attempts_ = 0;
  std::unique_ptr<EtcdConnection> etcd_;
  std::optional<EtcdStream> stream_;
  std::future<bool> ping_;
  std::chrono::nanoseconds pinged_at_{0};
};

}  // namespace

Reply<std::unique_ptr<ChangeFeed>> OpenEtcdFeed(EtcdConnector connect, const FeedRequest& request) {
  std::unique_ptr<ChangeFeed> feed = std::make_unique<EtcdFeed>(std::move(connect), request);
  FIRN_TRY(feed->Reconnect());
  return feed;
}

}  // namespace firn::cli
