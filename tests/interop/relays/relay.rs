// SPDX-License-Identifier: Apache-2.0
//! The relay for tonic; see ../interop_test.py.
use bytes::{Buf, BufMut};
use tonic::codec::{Codec, CompressionEncoding::Gzip, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::transport::{Certificate, Channel, ClientTlsConfig};
use tonic::{Request, Status, client::Grpc};

struct Hex;

impl Encoder for Hex {
    type Item = String;
    type Error = Status;
    fn encode(&mut self, text: String, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put_slice(&hex::decode(text).unwrap());
        Ok(())
    }
}

impl Decoder for Hex {
    type Item = String;
    type Error = Status;
    fn decode(&mut self, bytes: &mut DecodeBuf<'_>) -> Result<Option<String>, Status> {
        Ok(Some(hex::encode(bytes.copy_to_bytes(bytes.remaining()))))
    }
}

impl Codec for Hex {
    type Encode = String;
    type Decode = String;
    type Encoder = Hex;
    type Decoder = Hex;
    fn encoder(&mut self) -> Hex {
        Hex
    }
    fn decoder(&mut self) -> Hex {
        Hex
    }
}

async fn call(client: &mut Grpc<Channel>, line: &str) -> Result<(), Status> {
    let words: Vec<&str> = line.split(' ').collect();
    let (path, request) = (words[0].parse().unwrap(), words[2][1..].to_owned());
    let call = client.server_streaming(Request::new(request), path, Hex);
    let mut responses = call.await?.into_inner();
    for _ in 0..words[1].parse::<u32>().unwrap() {
        match responses.message().await? {
            Some(response) => println!("x{response}"),
            None => break,
        }
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let address = std::env::args().nth(1).unwrap();
    let mut client = if let Some(file) = std::env::args().nth(2) {
        let authority = Certificate::from_pem(std::fs::read(file)?);
        let tls = ClientTlsConfig::new().ca_certificate(authority);
        let endpoint = Channel::from_shared(format!("https://{address}"))?.tls_config(tls)?;
        let client = Grpc::new(endpoint.connect_lazy());
        client.send_compressed(Gzip).accept_compressed(Gzip)
    } else {
        Grpc::new(Channel::from_shared(format!("http://{address}"))?.connect_lazy())
    };
    for line in std::io::stdin().lines() {
        client.ready().await?;
        let outcome = call(&mut client, &line?).await;
        let status = outcome.err().unwrap_or(Status::ok(""));
        let reason = status.metadata().get("firn-reason");
        let reason = reason.map_or(Ok(""), |value| value.to_str())?;
        println!("{} {reason}", status.code() as i32);
    }
    Ok(())
}
