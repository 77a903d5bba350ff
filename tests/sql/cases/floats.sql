-- Floats: input, output, arithmetic and functions.
SELECT ' 1.5 '::float8, '.5'::float8, '5.'::float8, '-0'::float8, '1E3'::float4, 'nan'::float8, '-INF'::float4, '+Infinity'::float8;
SELECT '5e-324'::float8, '1.7976931348623157e308'::float8, '1e-45'::float4, '3.4028235e38'::float4, '0e999'::float8;
SELECT '1e309'::float8;
SELECT '1e-400'::float8;
SELECT '1e39'::float4;
SELECT '1e-46'::float4;
SELECT ''::float8;
SELECT '1e'::float8;
SELECT '1_0'::float8;
SELECT '.'::float4;
-- unsupported
SELECT '0x10'::float8;
SELECT 1e14::float8, 1e15::float8, 123456789012345678::float8, 0.0001::float8, 0.00001::float8, 0.1::float8 + 0.2, 1e100::float8;
SELECT 100000::float4, 1000000::float4, 1234567::float4, 0.1::float4, 0.1::float4::float8, 16777217::float4;
-- The shortest digits of these lie exactly between two floats.
SELECT 1e23::float8, 9007199254740993e1::float8, 33554448::float4, 33554452::float4, 67108900::float4, 9e9::float4;
SET extra_float_digits = 0;
SELECT 0.1::float8 + 0.2, 1::float4 / 3::float4, 1e15::float8, 123456789012345678::float8, 999999.9::float4, 0.00001::float8;
SET extra_float_digits = -15;
SELECT 25::float8, 0.35::float4, 9.9::float8;
RESET extra_float_digits;

SELECT 1.5::float4 + 1::float4, 1.5::float4 + 1, 1.5::float4 * 1.5, 1::float8 / 3, 1::float4 / 3::float4, -0::float8, @ -1.5::float4;
SELECT 1e308::float8 * 10;
SELECT 1e308::float8 + 1e308;
SELECT 1e-300::float8 * 1e-300;
SELECT 1e-300::float8 / 1e300;
SELECT 3e38::float4 + 3e38::float4;
SELECT 1::float8 / 0;
SELECT 'inf'::float8 / 0;
SELECT 1.5::float8 % 1;
SELECT 'nan'::float8 / 0, 'inf'::float8 - 'inf', 'inf'::float8 * 0, 1 / 'inf'::float8, 'inf'::float4 + 1;
SELECT 'nan'::float8 = 'nan', 'nan'::float8 > 'inf', 0::float8 = '-0', 0.1::float4 = 0.1::float8, 0.1::float4 = 0.1, 0.1::float4 = '0.1';

SELECT round(2.5::float8), round(3.5::float8), round(-0.4::float8), trunc(-1.9::float8), ceil(-0.5::float8), floor(-0.5::float4);
SELECT sign(-2::float8), sign('nan'::float8), sign('-0'::float8), sqrt(2::float8), |/ 9, cbrt(-8), pi();
-- The last digit of a cube root depends on the C library under PostgreSQL.
SELECT (||/ 27)::numeric(14, 12), cbrt(10)::numeric(14, 12);
SELECT exp(1::float8), exp('-inf'::float8), ln(10::float8), log(1000::float8), log10(2), ln('inf'::float8), ln('nan'::float8);
SELECT round(1.5::float8, 1);
SELECT sqrt(-1);
SELECT ln(0);
SELECT log(-1);
SELECT exp(1000);
SELECT exp(-1000);
SELECT power(2, 0.5::float8), power(-2, 3), 0 ^ 0, 'nan'::float8 ^ 0, 1 ^ 'nan'::float8, 0.5::float8 ^ 'inf', '-inf'::float8 ^ 3;
SELECT 0 ^ -1;
SELECT (-8) ^ 0.5::float8;
SELECT 10 ^ 400;
SELECT 10 ^ -400;
SELECT sin(1), cos(1), tan(1), cot(1), cot(0), asin(1), acos(0), atan(1), atan2(1, -1), sinh(1), cosh(1000), tanh(1), sin('nan');
SELECT degrees(pi()), radians(180), degrees(0);
SELECT asin(2);
SELECT sin('inf');
SELECT degrees(1e308);
-- unsupported
SELECT sind(30);
SELECT width_bucket(5.35::float8, 0, 10, 5), width_bucket(-1::float8, 0, 10, 5), width_bucket(10::float8, 0, 10, 5);
SELECT width_bucket(3::float8, 10, 0, 5), width_bucket(10::float8, 10, 0, 5), width_bucket(0::float8, -1e308, 1e308, 4);
SELECT width_bucket(1::float8, 0, 0, 5);
SELECT width_bucket(1::float8, 0, 1, 0);
SELECT width_bucket(1::float8, 0, 'inf', 1);
SELECT width_bucket('nan'::float8, 0, 1, 1);
SELECT width_bucket(2::float8, 0, 1, 2147483647);
