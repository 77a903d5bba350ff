-- LIKE, SIMILAR TO and regular expressions.
SELECT s, p, s LIKE p, s NOT ILIKE p FROM unnest(ARRAY['', 'a', 'Ab', 'é', 'a%b', 'abab', 'a\b']) s, unnest(ARRAY['', '%', '_', '__', 'a%', '%b', '%a%b', '%_b', 'a\%b', 'a\\b', '%ab', 'É', '%%_']) p;
SELECT 'a'::char(3) LIKE 'a', 'a'::char(3) LIKE 'a%', 'ab'::name LIKE 'a_', 'é'::bytea LIKE '__', 'a'::varchar ILIKE 'A';
SELECT 'a%' LIKE 'a#%' ESCAPE '#', 'a\' LIKE 'a\' ESCAPE '', 'a\' LIKE 'a\' ESCAPE '#', 'a#' LIKE 'a##' ESCAPE '#', 'a_' LIKE 'a\_' ESCAPE '\', 'a' LIKE 'a\';
SELECT 'ab' LIKE 'a\';
SELECT 'a' LIKE 'a' ESCAPE 'ab';
SELECT 1 LIKE '1';
SELECT 'abc' LIKE ANY (ARRAY['x%', 'a%']);
SELECT p, similar_to_escape(p), 'abc' SIMILAR TO p FROM unnest(ARRAY['abc', 'a', '%(b|d)%', 'a.c', '_{3}', '[a-c]+', '[^]%]*', '[[:alpha:]_]+', 'a\"b\"c', '\w*']) p;
SELECT p, s, s ~ p, s ~* p FROM unnest(ARRAY['abc', 'A1 é', E'a\nb', '', 'a.{]-']) s, unnest(ARRAY['^a', 'c$', '^$', 'a.b', '^b', '(?n)^b', '\d\s', '\w$', '[[:upper:]]', '[^a-c]', '[]]', '[a-]$', 'É', 'a{1,2}b', '.{]', '\yb', '\mb\M', '(b|1)+', '\.', '[\d.]', '[\W]', '(?i)B', '***=.', '(?x) a b # c', '\x61', '', 'a|', '()', '[a&&b]', '\u00e9']) p;
SELECT 'a'::char(2) ~ 'a$', 'ab'::name !~ '^b', 'a' !~* 'A';
SELECT 'a' ~ '(';
SELECT 'a' ~ ')';
SELECT 'a' ~ '[a';
SELECT 'a' ~ '*a';
SELECT 'a' ~ 'a**';
SELECT 'a' ~ 'a{2,1}';
SELECT 'a' ~ 'a{256}';
SELECT 'a' ~ 'a{1';
SELECT 'a' ~ '\';
SELECT 'a' ~ '\q';
SELECT 'a' ~ '[b-a]';
SELECT 'a' ~ '[a-c-e]';
SELECT 'a' ~ '[[:nope:]]';
SELECT 'a' ~ '^*';
SELECT 'a' ~ '(?z)a';
-- unsupported
SELECT 'a' ~ '(a)\1';
-- unsupported
SELECT 'a' ~ 'a(?=b)';
SELECT substring('foobar' FROM 'o.b'), substring('foobar' FROM 'o(.)b'), substring('a' FROM 'x'), substring('a' FROM 'a(b)?'), substring('abcd' FROM 'a|ab|abc'), substring('ab' FROM 'a?(?:ab)?');
SELECT regexp_match('a-b-c', '(.*)-(.*)'), regexp_match('abc', 'B', 'i'), regexp_match('abc', 'x'), regexp_match('ab', '(a)|(b)'), regexp_match('<a><b>', '<(.*?)>'), regexp_match('https://x.y/z', '^(https?|ftp)://([^/]+)(/.*)?$');
SELECT regexp_match('a', 'a', 'g');
SELECT regexp_match('a', 'a', 'z');
-- unsupported
SELECT regexp_match('abcd', '(a|ab)(c|bcd)(d*)');
-- unsupported
SELECT regexp_match('abc01234xyz', '(.*?)(\d+)(.*)');
-- unsupported
SELECT regexp_match('ab', '(?:(a)|b)*');
SELECT regexp_matches('a1b22', '([a-z])(\d+)', 'g');
SELECT regexp_matches('baé', 'a*', 'g');
SELECT regexp_replace('aXbx', 'x', '-'), regexp_replace('aXbx', 'x', '-', 'gi'), regexp_replace('ab', '(a)(b)', '\2\1\&\\\3\x\'), regexp_replace('baac', 'a*', '-', 'g'), regexp_replace('aaa', '^a', '', 'g'), regexp_replace(' a  b ', '^\s+|\s+$', '', 'g');
SELECT regexp_replace('aéaaa', 'a', 'X', 2), regexp_replace('aaaa', 'a', 'X', 2, 2), regexp_replace('aaaa', 'A', 'X', 2, 0, 'i'), regexp_replace('a', '$', 'X', 2), regexp_replace('a', '$', 'X', 3);
SELECT regexp_replace('a', 'a', 'b', 0);
SELECT regexp_count('abab', 'ab'), regexp_count('abab', 'A', 2, 'i'), regexp_count('ab', ''), regexp_like('a', 'A', 'i');
SELECT regexp_substr('a1b22', '\d+'), regexp_substr('a1b22', '\d+', 1, 2), regexp_substr('a1b22', '\d+', 1, 3), regexp_substr('a1b22', '(.)(\d+)', 3, 1, '', 2), regexp_substr('a', 'a', 1, 1, '', 1);
SELECT regexp_split_to_array('a b  c', '\s+'), regexp_split_to_array('a bc', '\s*'), regexp_split_to_array(',a,', ','), regexp_split_to_array('', ','), regexp_split_to_array('hé', '');
SELECT regexp_split_to_table('a,b', ',');
