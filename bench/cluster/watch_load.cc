// SPDX-License-Identifier: Apache-2.0
#include "watch_load.h"

#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "etcd/rpc.pb.h"

namespace firn::bench {
namespace {

using std::chrono::steady_clock;

constexpr std::size_t kWatchersPerStream = 100;
constexpr std::chrono::seconds kNewsPatience{60};
constexpr const char* kWatched = "watched";

grpc::ByteBuffer BytesOf(const google::protobuf::MessageLite& message) {
  const grpc::Slice slice(message.SerializeAsString());
  return {&slice, 1};
}

grpc::ByteBuffer CreateRequest() {
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key(kWatched);
  return BytesOf(request);
}

}  // namespace

// Its own address is the tag of what it reads, that of `writes` of what it writes.
struct WatchLoad::Stream {
  explicit Stream(const std::shared_ptr<grpc::Channel>& channel) : stub(channel) {}

  void Begin(grpc::CompletionQueue& queue, std::size_t watches) {
    to_create = watches;
    call = stub.PrepareCall(&context, "/etcdserverpb.Watch/Watch", &queue);
    call->StartCall(&writes);
  }
  void WriteNext() {
    if (!has_begun) {
      has_begun = true;
      call->Read(&response, this);
    }
    if (to_create > 0) {
      --to_create;
      call->Write(CreateRequest(), &writes);
    }
  }
  // Watches that were created, or events.
  std::size_t TakeNews() {
    etcdserverpb::WatchResponse news;
    const bool is_good =
        grpc::SerializationTraits<etcdserverpb::WatchResponse>::Deserialize(&response, &news).ok();
    call->Read(&response, this);
    return !is_good ? 0 : news.created() ? 1 : static_cast<std::size_t>(news.events_size());
  }

  grpc::GenericStub stub;
  grpc::ClientContext context;
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call;
  grpc::ByteBuffer response;
  std::size_t to_create = 0;
  bool has_begun = false;
  char writes = 0;
};

struct WatchLoad::Put {
  explicit Put(const std::shared_ptr<grpc::Channel>& channel) : stub(channel) {}

  grpc::GenericStub stub;
  std::unique_ptr<grpc::ClientContext> context;
  std::unique_ptr<grpc::GenericClientAsyncResponseReader> call;
  grpc::ByteBuffer response;
  grpc::Status status;
  bool is_done = true;
};

WatchLoad::WatchLoad(std::string address, std::size_t watchers, std::size_t value_bytes)
    : address_(std::move(address)), watchers_(watchers), value_bytes_(value_bytes) {}

WatchLoad::~WatchLoad() {
  for (const std::unique_ptr<Stream>& stream : streams_) {
    stream->context.TryCancel();
  }
  queue_.Shutdown();
  void* tag = nullptr;
  bool ok = false;
  while (queue_.Next(&tag, &ok)) {
  }
}

Result<void> WatchLoad::Begin() {
  const auto connect = [this] {
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);  // A connection of its own.
    return grpc::CreateCustomChannel(address_, grpc::InsecureChannelCredentials(), arguments);
  };
  put_ = std::make_unique<Put>(connect());
  for (std::size_t begun = 0; begun < watchers_; begun += kWatchersPerStream) {
    streams_.push_back(std::make_unique<Stream>(connect()));
    streams_.back()->Begin(queue_, std::min(kWatchersPerStream, watchers_ - begun));
  }
  return AwaitNews(watchers_);
}

Result<void> WatchLoad::AwaitNews(std::size_t count) {
  const auto deadline = std::chrono::system_clock::now() + kNewsPatience;
  while (heard_ < count || !put_->is_done) {
    void* tag = nullptr;
    bool ok = false;
    if (queue_.AsyncNext(&tag, &ok, deadline) != grpc::CompletionQueue::GOT_EVENT) {
      return Error{ErrorCode::kIo, "only " + std::to_string(heard_) + " of " +
                                       std::to_string(count) + " watchers have heard"};
    }
    if (tag == put_.get()) {
      put_->is_done = true;
      if (!put_->status.ok()) {
        return Error{ErrorCode::kIo, "a watched put failed: " + put_->status.error_message()};
      }
      continue;
    }
    if (!ok) {
      return Error{ErrorCode::kIo, "a stream of watches has ended"};
    }
    const auto stream = std::ranges::find_if(streams_, [tag](const auto& candidate) {
      return tag == candidate.get() || tag == &candidate->writes;
    });
    if (tag == stream->get()) {
      heard_ += (*stream)->TakeNews();
    } else {
      (*stream)->WriteNext();
    }
  }
  heard_ = 0;
  return {};
}

Result<LoadFigures> WatchLoad::Run(std::chrono::nanoseconds duration) {
  LoadFigures figures;
  const std::string method = "/etcdserverpb.KV/Put";
  for (const auto end = steady_clock::now() + duration; steady_clock::now() < end;) {
    etcdserverpb::PutRequest request;
    request.set_key(kWatched);
    request.set_value(std::to_string(++puts_) + std::string(value_bytes_, '.'));
    const auto sent = steady_clock::now();
    put_->context = std::make_unique<grpc::ClientContext>();
    put_->call =
        put_->stub.PrepareUnaryCall(put_->context.get(), method, BytesOf(request), &queue_);
    put_->is_done = false;
    put_->call->StartCall();
    put_->call->Finish(&put_->response, &put_->status, put_.get());
    FIRN_TRY(AwaitNews(watchers_));
    figures.latencies.Add(steady_clock::now() - sent);
  }
  return figures;
}

}  // namespace firn::bench
