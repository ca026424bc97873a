using System.Buffers;
using System.Text;
using System.Text.Json;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Listeners.Audit;

/// <summary>A token, an operator's login user, or all clients of an open cluster. Each has its own quota.</summary>
internal readonly record struct AuditCaller(AuthorKind Kind, string Name);

/// <summary>What one line of the audit log says. Equal ones are repeats.</summary>
/// <param name="Name">The key or the prefix, as <see cref="EscapedText.Reversible"/> writes it.</param>
internal sealed record AuditedAccess(
    AuditCaller Caller, string Address, string Operation, string Name, bool IsPrefix, bool IsRefused);

/// <summary>Makes the lines of docs/reference/audit-log.md: JSON in ASCII, without a line break.</summary>
internal sealed class AuditLine(string node)
{
    public string OfAccess(AuditedAccess access, long wallMs) => Of("access", access.Caller, access, 1, wallMs);

    public string OfRepeats(AuditedAccess access, long count, long wallMs) =>
        Of("repeats", access.Caller, access, count, wallMs);

    public string OfDropped(AuditCaller caller, long count, long wallMs) => Of("dropped", caller, null, count, wallMs);

    private string Of(string kind, AuditCaller caller, AuditedAccess? access, long count, long wallMs)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(buffer))
        {
            json.WriteStartObject();
            json.WriteString("audit", kind);
            json.WriteString("time", DocumentWriter.MomentText(wallMs));
            json.WriteString("node", node);
            if (caller.Kind == AuthorKind.Token) json.WriteString("token", caller.Name);
            else if (caller.Kind is AuthorKind.LocalOperator or AuthorKind.RemoteOperator)
                json.WriteString("user", caller.Name);
            if (access is not null)
            {
                json.WriteString("address", access.Address);
                json.WriteString("operation", access.Operation);
                json.WriteString(access.IsPrefix ? "prefix" : "key", access.Name);
                json.WriteString("result", access.IsRefused ? "refused" : "allowed");
            }

            json.WriteNumber("count", count);
            json.WriteEndObject();
        }

        return Encoding.ASCII.GetString(buffer.WrittenSpan);
    }
}
