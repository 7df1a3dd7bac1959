// SPDX-License-Identifier: Apache-2.0
//
// gRPC implementations of Transport and Alarms. Channels are opened on first use. All callbacks run
// on gRPC's threads.
#pragma once

#include <grpcpp/client_context.h>

#include <memory>

#include "client/options.h"
#include "client/transport.h"

namespace firn::client {

std::shared_ptr<Transport> MakeGrpcTransport(const ClientOptions& options);
std::shared_ptr<Alarms> MakeGrpcAlarms();

// Converts a finished call's status and trailers.
Attempt AttemptOf(const grpc::Status& status, const grpc::ClientContext& context);

}  // namespace firn::client
