namespace KvStore.Daemon.Notation;

/// <summary>Finds the word that a mistyped word most likely meant.</summary>
internal static class Spelling
{
    /// <summary>The nearest of the words, if it is near: at most one letter in three is wrong.</summary>
    public static string? Nearest(string word, IEnumerable<string> words) =>
        words.Where(w => Distance(word, w) * 3 <= Math.Max(word.Length, w.Length)).MinBy(w => Distance(word, w));

    /// <summary>Insertions, deletions and replacements that turn one text into the other (Levenshtein 1966; two rows of Wagner and Fischer's table).</summary>
    public static int Distance(string from, string to)
    {
        var above = new int[to.Length + 1];
        var row = new int[to.Length + 1];
        for (var j = 0; j <= to.Length; j++) above[j] = j;
        for (var i = 1; i <= from.Length; i++)
        {
            row[0] = i;
            for (var j = 1; j <= to.Length; j++)
            {
                var replaced = above[j - 1] + (from[i - 1] == to[j - 1] ? 0 : 1);
                row[j] = Math.Min(replaced, Math.Min(above[j], row[j - 1]) + 1);
            }

            (above, row) = (row, above);
        }

        return above[to.Length];
    }
}
