// SPDX-License-Identifier: Apache-2.0
//
// gRPC implementations of Transport and Alarms. Channels are opened on first use. All callbacks run
// on gRPC's threads. Only grpc_transport.cc includes gRPC's headers.
#pragma once

#include <google/protobuf/message_lite.h>

#include <memory>
#include <string_view>

#include "client/calls/options.h"
#include "client/calls/transport.h"
#include "rpc/rpc_status.h"

namespace firn::client {

std::shared_ptr<Transport> MakeGrpcTransport(const ClientOptions& options);
std::shared_ptr<Alarms> MakeGrpcAlarms();

// Makes one blocking call on a channel of its own. A channel that was opened while the node was
// down would wait out gRPC's backoff, and the host name may resolve differently by now.
rpc::RpcStatus SendOnce(const TlsOptions& tls, const OutgoingRequest& outgoing,
                        google::protobuf::MessageLite& response);

// Returns "" if there is no such trailer.
std::string_view TrailerOf(const rpc::RpcStatus& status, std::string_view name);

// Converts a finished call's status and trailers.
Attempt AttemptOf(const rpc::RpcStatus& status);

// Sends gRPC's own messages to the server log, for the rest of the process.
void CaptureGrpcLog();

}  // namespace firn::client
