using System.Text;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>Standard error behind the <see cref="SecretMask"/>. Each message must come as one string.</summary>
internal sealed class MaskingWriter(TextWriter output) : TextWriter
{
    public override Encoding Encoding => output.Encoding;

    public override void Write(char value) => output.Write(value);

    public override void Write(string? value) => output.Write(SecretMask.Hide(value ?? ""));

    public override void WriteLine(string? value) => output.WriteLine(SecretMask.Hide(value ?? ""));

    public override void Flush() => output.Flush();
}
