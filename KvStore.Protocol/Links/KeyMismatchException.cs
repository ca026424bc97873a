using System.Security.Authentication;

namespace KvStore.Protocol.Links;

/// <summary>The server has shown another key than the pinned one. Any other failure of a TLS handshake says nothing about its key.</summary>
internal sealed class KeyMismatchException()
    : AuthenticationException("the server does not have the key of this cluster");
