using System.Text.Json;

namespace KvStore.Daemon.Input;

/// <summary>One object of an input. Its syntax has been checked.</summary>
/// <param name="Text">Valid until the next record is read.</param>
/// <param name="Line">The line on which it begins, counted from 1.</param>
/// <param name="IsInEtcdResponse">It is one of the `kvs` of a response of etcd.</param>
/// <param name="IsInArray">It is an element of an array.</param>
internal readonly record struct JsonRecord(ReadOnlyMemory<byte> Text, long Line, bool IsInEtcdResponse, bool IsInArray)
{
    public const string RepeatedField = "a field appears twice";

    private static readonly JsonDocumentOptions s_options = new() { AllowDuplicateProperties = false };

    /// <param name="interpret">Throws a <see cref="FormatException"/> for an invalid record.</param>
    /// <exception cref="FormatException">It names the line and the cause.</exception>
    public T As<T>(Func<JsonElement, T> interpret) => Read(text =>
    {
        using var document = JsonDocument.Parse(text, s_options);
        return interpret(document.RootElement);
    });

    /// <inheritdoc cref="As"/>
    public T Read<T>(Func<ReadOnlyMemory<byte>, T> interpret)
    {
        try
        {
            return interpret(Text);
        }
        catch (Exception e) when (e is FormatException or JsonException or InvalidOperationException)
        {
            var cause = e switch
            {
                JsonException => RepeatedField,
                InvalidOperationException => "a \\u escape is half of a surrogate pair; write binary data as {\"base64\":\"...\"}",
                _ => e.Message,
            };
            throw new FormatException($"line {Line}: {cause}");
        }
    }
}
