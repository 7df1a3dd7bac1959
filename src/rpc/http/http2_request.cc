// SPDX-License-Identifier: Apache-2.0
#include "rpc/http/http2_request.h"

#include <algorithm>
#include <string>
#include <utility>

#include "limits/limit.h"
#include "rpc/http/body_charge.h"
#include "rpc/http/http_limits.h"

namespace firn::rpc {

namespace {

class Http2Request final : public ServerCall {
 public:
  Http2Request(const Http2RequestOptions& options, const HttpTarget& target)
      : ServerCall(Shape::kUnary), options_(options), is_for_head_(target.method == "HEAD") {
    const std::size_t question = std::min(target.path.find('?'), target.path.size());
    request_.method = target.method;
    request_.path = target.path.substr(0, question);
    request_.query = target.path.substr(std::min(question + 1, target.path.size()));
    if (!target.authority.empty()) {
      request_.headers.emplace_back("host", target.authority);
    }
  }

 private:
  std::shared_ptr<Http2Request> Self() {
    return std::static_pointer_cast<Http2Request>(shared_from_this());
  }

  void OnBody(std::string_view bytes) override {
    const std::uint64_t size = http2().received_bytes;
    if (const std::uint64_t total = std::max(size, http2().content_length.value_or(0));
        total > options_.body_bytes_max) {
      return RefuseLargeBody(total);
    }
    if (size > 0 && request_.charge == nullptr) {
      request_.charge = std::make_shared<BodyCharge>(options_.budget);
    }
    if (size > 0 && !request_.charge->Resize(size)) {
      return RefuseHttp(503, "in-flight requests have used up --request-memory: try again");
    }
    request_.body.append(bytes);
    if (http2().is_half_closed) {
      RunWhenWritable([self = Self()] { self->Handle(); });
    }
  }

  // Debian 12's curl loses a response that overtakes its request, so a moderate excess is
  // discarded.
  void RefuseLargeBody(std::uint64_t bytes) {
    std::string().swap(request_.body);
    request_.charge = nullptr;
    if (http2().is_half_closed || bytes / 2 > options_.body_bytes_max) {
      NoteLimitReached(Limit::kMessageSize);
      RefuseHttp(413, "the request body is larger than " + std::to_string(options_.body_bytes_max) +
                          " bytes");
    }
  }

  // The handler may keep its writer for longer than the server runs, so that must not own the call.
  void Handle() {
    if (!is_open()) {
      return;
    }
    request_.headers.insert(request_.headers.end(), metadata().begin(), metadata().end());
    request_.certificate_name = connection().certificate_name;
    request_.has_certificate = connection().has_certificate;
    request_.address = connection().address;
    request_.trust = connection().trust;
    const auto wake = [weak = std::weak_ptr(Self()), mailbox = connection().mailbox] {
      mailbox->Post([weak] {
        if (const std::shared_ptr<Http2Request> self = weak.lock()) {
          self->TakeResponse();
        }
      });
    };
    writer_ = std::make_shared<ResponseWriter>(OpenAccount(), HttpLimits().stream_bytes_max, wake);
    options_.handle(std::move(request_), ResponseWriter::HandleOf(writer_));
  }

  void TakeResponse() {
    if (writer_ == nullptr || !is_open() || !HasRoom()) {
      return;
    }
    ResponseWriter::Output output = writer_->Take();
    if (output.response) {
      BeginHttpResponse(output.response->status, std::move(output.response->type));
      if (!output.is_stream) {
        output.parts = std::move(output.response->body);
      }
    }
    if (!is_for_head_ && !output.parts.empty()) {
      SendFramed(Rope(std::move(output.parts)));
    }
    if (output.was_dropped) {
      Abort({RpcCode::kInternal, "the handler sent no response"});
    } else if (output.has_ended) {
      Finish({});
    }
  }

  void OnWritable() override { TakeResponse(); }
  void OnClose() override {
    if (writer_ != nullptr) {
      std::exchange(writer_, nullptr)->Close();
    }
  }

  const Http2RequestOptions& options_;
  const bool is_for_head_;
  HttpRequest request_;
  std::shared_ptr<ResponseWriter> writer_;
};

}  // namespace

// The factory owns the options, and outlives its calls.
HttpCallFactory MakeHttpCallFactory(Http2RequestOptions options) {
  return [options = std::move(options)](const HttpTarget& target) {
    return std::make_shared<Http2Request>(options, target);
  };
}

}  // namespace firn::rpc
